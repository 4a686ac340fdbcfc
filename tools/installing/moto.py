"""moto, an independent S3 and KMS server for tests. Debian 12 has no package of it."""

import pathlib

from installing.virtualenvs import python_packages

WANTED = ("moto[s3]==5.2.1", "flask==3.1.3", "flask-cors==6.0.5", "werkzeug==3.1.9", "boto3==1.45.8")


def server_program() -> pathlib.Path:
    """Installs it at the first call."""
    return python_packages("moto", WANTED) / "bin/moto_server"
