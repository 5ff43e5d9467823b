"""Detects PHP and Laravel."""

import shutil
import subprocess


def works(*command):
    return shutil.which(command[0]) and subprocess.run(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode == 0


HAS_PHP = works("php", "-r", "exit(extension_loaded('redis') ? 0 : 1);")
LARAVEL = ["Illuminate/Cache", "Illuminate/Events", "Illuminate/Queue", "Illuminate/Redis",
           "Predis"]
HAS_LARAVEL = HAS_PHP and works("php", "-r", "".join(
    f"stream_resolve_include_path('{part}/autoload.php') || exit(1);" for part in LARAVEL))
NO_LARAVEL = ("php-redis, php-predis and php-illuminate-{cache,events,queue,redis} are not all "
              "installed")
