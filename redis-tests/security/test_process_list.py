"""Secrets in arguments work, but `ps` doesn't show them."""

from pathlib import Path

from support.fixtures.tools import ToolTest, call, url
from support.harness import start_quoris


def shown(process):
    return Path(f"/proc/{process.pid}/cmdline").read_text().replace("\0", " ")


class ProcessList(ToolTest):
    def test_the_server_hides_each_form_of_a_flag(self):
        server = self.server(start_quoris, "--RequirePass", "hush1", "--masterauth=hush2",
                             "--tls-key-file-pass hush3", "--user", "ann", "on", ">hush4",
                             "--hz", "11")
        self.assertIn("--RequirePass ***** --masterauth=***** --tls-key-file-pass ***** "
                      "--user *** ** ****** --hz 11", shown(server))
        call(server, "AUTH", "hush1")
        call(server, "AUTH", "ann", "hush4")

    def test_a_tool_hides_passwords_in_flags_and_urls(self):
        server = self.server(start_quoris, "--requirepass=--hu@sh")
        plain = url(server)
        for number, (given, masked) in enumerate((
                (f"--password --hu@sh --from {plain}", f"--password ******* --from {plain}"),
                (f"--password=--hu@sh --from {plain}", f"--password=******* --from {plain}"),
                ("--from=" + url(server, ":--hu@sh@"), url(server, "********@")),
                (f"--from {plain}?password=--hu%40sh", f"{plain}?{'*' * 18} "))):
            tool = self.start_tool("backup", "--follow", *given.split(), self.folder / str(number))
            self.assertIn(masked, shown(tool))
            tool.kill()
            tool.wait()
