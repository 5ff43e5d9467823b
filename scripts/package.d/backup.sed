# Turns quoris.service into quoris-backup@.service, which has the same user and sandbox.
/^Description=/s/=.*/=Quoris continuous backup (%i)/
/^Documentation=/s|README|docs/backup|
/^Type=/c\
Type=exec\
Environment=RCLONE_CONFIG=/etc/quoris/rclone.conf\
EnvironmentFile=/etc/default/quoris-backup-%i
/^ExecStart=/s| .*| backup --follow $OPTIONS /var/lib/quoris-backup/%i|
/^\(WorkingDirectory\|StateDirectory\)=/s|$|-backup/%i|
/^StateDirectoryMode=/s/=.*/=0700/
# A source that is down is tried less often.
/^RestartSec=/s/=.*/=10/
# The last upload needs rclone, so only the backup gets SIGTERM.
/^Restart=/a\
KillMode=mixed
# ReadWritePaths stays, because rclone stores renewed OAuth tokens in its configuration.
/^\(#\|ExecReload\|Logs\|Runtime\|Watchdog\|LimitNOFILE\|OOMScore\)/d
