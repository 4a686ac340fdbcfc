"""moto, an independent S3 and KMS server for tests. Debian 12 has no package of it."""

import fcntl
import pathlib
import sys

from dev_common import BUILD, run

WANTED = ("moto[s3]==5.2.1", "flask==3.1.3", "flask-cors==6.0.5", "werkzeug==3.1.9", "boto3==1.45.8")


def server_program() -> pathlib.Path:
    """Installs it at the first call."""
    folder = pathlib.Path(BUILD) / "moto"
    folder.mkdir(parents=True, exist_ok=True)
    stamp, text = folder / "installed", f"{folder} {WANTED}"
    with stamp.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if stamp.read_text() != text:
            run([sys.executable, "-m", "venv", folder])
            run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile", *WANTED])
            stamp.write_text(text)
    return folder / "bin/moto_server"
