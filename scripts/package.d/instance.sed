# Turns quoris.service into quoris@.service, for several nodes on one machine.
/^Description=/s/$/ (%i)/
s|/quoris\.conf|/%i.conf|
/^\(WorkingDirectory\|StateDirectory\)=/s|$|/%i|
/^RuntimeDirectory=/s|$|-%i|
