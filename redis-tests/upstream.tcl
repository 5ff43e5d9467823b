# Sourced by the harness of Redis's test suite, after its own procedures.

# Runs a block of a test file command by command, `level` frames up: one that throws outside a case
# is reported as a failure of its own and doesn't hide the cases behind it.
proc run_commands {level block} {
    set command ""
    foreach line [split $block "\n"] {
        append command $line "\n"
        if {![info complete $command]} continue
        set status [catch {uplevel $level $command} message]
        if {$status == 1} {
            set title [string trim [lindex [split [string trim $command] "\n"] 0]]
            incr ::num_failed
            send_data_packet $::test_server_fd err \
                "outside a case: $title in $::curfile\n$::errorInfo"
        } elseif {$status == 2} {
            return $message
        }
        set command ""
    }
}

# Runs `script` with the server's settings (name value ...) in `variable`; errors are nobody's
# concern, a server that is gone shows in the cases.
proc with_settings {variable client script} {
    upvar 1 $variable settings $client connection
    catch {
        set connection [redis $::host $::port 0 $::tls]
        set settings [$connection config get *]
        uplevel 1 $script
        $connection close
    }
}

# In a cluster a setting changes only the node that gets it, so the other nodes get it too.
proc send_to_other_nodes {command} {
    foreach port $::env(OTHER_NODE_PORTS) {
        set connection [redis $::host $port 0 $::tls]
        catch {$connection {*}$command}
        $connection close
    }
}

# A case that expects -BUSY from another node than the script's fails before it kills the script.
proc end_scripts_and_pauses {} {
    foreach command {{script kill force} {function kill force} {client unpause}} {
        send_to_other_nodes $command
    }
    after 200
}

# A case that fails half way leaves settings behind, or an open transaction, that later cases would
# stumble over: the settings are set back to what they were, and the connection is a new one.
rename test run_case
proc test {name code args} {
    set failed $::num_failed
    with_settings before connection {}
    uplevel 1 [list run_case $name $code {*}$args]
    if {$::num_failed == $failed} return
    if {$::env(OTHER_NODE_PORTS) ne ""} {end_scripts_and_pauses}
    catch {reconnect}
    with_settings after connection {
        foreach {setting value} $after {
            if {[dict get $before $setting] ne $value} {
                send_to_other_nodes [list config set $setting [dict get $before $setting]]
                $connection config set $setting [dict get $before $setting]
            }
        }
    }
}

# Does what the suite wants of DEBUG, where only the outcome counts: a server that loads its data
# again is one that starts again. True if the command was such a one; `variable` gets the reply.
proc answer_debug {command variable} {
    upvar 1 $variable answer
    set answer OK
    if {!$::external} {return 0}
    switch -nocase -glob -- $command {
        "debug reload" {start_again save}
        "debug loadaof" {start_again nosave}
        "debug quicklist-packed-threshold *" {}
        "debug pause-cron *" {}
        "config set *" - "debug set-*" {
            send_to_other_nodes $command
            return 0
        }
        default {return 0}
    }
    return 1
}

# The server's keeper sees that it has ended, and starts it. The nodes of a cluster keep running.
proc start_again {how} {
    if {$::env(OTHER_NODE_PORTS) ne ""} return
    r config rewrite
    catch {r shutdown $how}
    wait_for_condition 600 50 {![catch {reconnect}] && ![catch {r ping}]} else {
        error "the server doesn't start again"
    }
}
