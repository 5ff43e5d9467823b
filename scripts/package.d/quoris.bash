# Completion for quoris in bash. Flags and their values are read from the program itself.

# _quoris_values <setting>: the words that it takes, if they are a few.
_quoris_values() {
  "$program" docs settings 2>/dev/null | awk -v heading="### $1" '
    /^### / { here = $0 == heading; next }
    here { text = text " " $0 }
    END {
      text = substr(text, index(text, "Values: "))
      text = substr(text, 1, match(text, /\.( |$)/))
      while (match(text, /`[a-z][a-z-]*`/)) {
        print substr(text, RSTART + 1, RLENGTH - 2)
        text = substr(text, RSTART + RLENGTH)
      }
    }'
}

_quoris() {
  local program=$1 word=$2 before=$3 words
  local -a found subcommand=()
  COMPREPLY=()
  case ${COMP_WORDS[1]-} in
    backup | copy | export | import | leave | restore | status | verify)
      subcommand=("${COMP_WORDS[1]}")
      ;;
  esac
  case $word in
    -*)
      words=$("$program" "${subcommand[@]}" --help 2>/dev/null |
        sed -nE 's/^ +(-., +)?(--[a-z0-9-]+).*/\2/p')
      ;;
    *)
      if [[ $before == --* ]]; then
        words=$(_quoris_values "${before#--}")
      elif [ "$COMP_CWORD" -eq 1 ]; then
        words="backup check check-config copy docs export import leave probe recover restore"
        words+=" sim status verify"
      elif [ "$before" = probe ]; then
        words="live ready"
      elif [ "$before" = docs ]; then
        words="alerts commands conditions man settings"
      fi
      ;;
  esac
  mapfile -t found < <(compgen -W "${words-}" -- "$word")
  COMPREPLY=("${found[@]}")
}

# Where nothing fits, files are offered.
complete -o default -F _quoris quoris
