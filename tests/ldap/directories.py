"""Debian's slapd and Samba on loopback, each with a certificate, a service account and the group `shop`."""

import base64
import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from harness.cluster import free_ports
from harness.waiting import wait_until

BASE = "dc=shop,dc=test"
PASSWORD = "Right-pass1"
SERVICE_PASSWORD = "Service-pass1"
PATH = os.environ["PATH"] + ":/usr/sbin"


def run(*words: object, stdin: str = "", **variables: str) -> str:
    env = {"PATH": PATH} | variables
    done = subprocess.run([*map(str, words)], input=stdin, env=env, capture_output=True, text=True, timeout=300)
    if done.returncode != 0:
        raise OSError(f"{words[0]}: {done.stdout}{done.stderr}")
    return done.stdout


def make_certificate(folder: pathlib.Path, name: str, *options: object) -> pathlib.Path:
    key = ["-newkey", "rsa:2048", "-nodes", "-keyout", folder / f"{name}.key"]
    run("openssl", "req", "-x509", *key, "-out", folder / f"{name}.pem", "-days", "2", *options)
    return folder / f"{name}.pem"


class Directory(contextlib.ExitStack):
    admin: str

    def __init__(self, host: str, plain_port: int, tls_port: int) -> None:
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="ldap")))
        self.plain_url, self.url = f"ldap://{host}:{plain_port}", f"ldaps://{host}:{tls_port}"
        self.host, self.tls_port = host, tls_port
        self.ca = make_certificate(self.folder, "ca", "-subj", "/CN=test CA")
        make_certificate(
            self.folder, "server", "-subj", "/CN=127.0.0.2", "-CA", self.ca, "-CAkey", self.folder / "ca.key",
            "-addext", f"subjectAltName=IP:{host},IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE",
        )  # fmt: skip

    def launch(self, *command: str | pathlib.Path) -> None:
        log = self.enter_context(open(self.folder / "log", "wb"))
        self.process = subprocess.Popen(
            command, env={"PATH": PATH}, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True
        )
        self.callback(self.process.communicate)
        self.callback(self.signal, signal.SIGKILL)

        def answers() -> str:
            assert self.process.poll() is None, (self.folder / "log").read_text()
            return self.tool("ldapsearch", "-s", "base", "-b", "")

        wait_until(answers, "the directory", 60, (OSError,))

    def signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def tool(self, name: str, *words: str, stdin: str = "") -> str:
        login = ["-x", "-H", self.url, "-D", self.admin, "-w", SERVICE_PASSWORD]
        return run(name, *login, *words, stdin=stdin, LDAPTLS_CACERT=str(self.ca))

    def add(self, dn: str, *lines: str) -> None:
        self.tool("ldapadd", stdin="\n".join([f"dn: {dn}", *lines, ""]))

    def change(self, dn: str, verb: str, line: str) -> None:
        self.tool("ldapmodify", stdin=f"dn: {dn}\nchangetype: modify\n{verb}: {line.split(':')[0]}\n{line}\n")

    def dn(self, name: str) -> str:
        return f"cn={name},{BASE}"

    def join(self, group: str, member: str, verb: str = "add") -> None:
        self.change(self.dn(group), verb, f"member: {self.dn(member)}")


class Slapd(Directory):
    kind = "openldap"
    admin = f"cn=root,{BASE}"

    def __init__(self) -> None:
        super().__init__("127.0.0.1", *free_ports(2))

    def start(self) -> Directory:
        schemas = "".join(f"include /etc/ldap/schema/{name}.schema\n" for name in ("core", "cosine", "inetorgperson"))
        # With bind_anon_dn, a name with an empty password succeeds, as it does in Active Directory.
        (self.folder / "slapd.conf").write_text(f"""{schemas}
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
allow bind_anon_dn
security simple_bind=128
TLSCertificateFile {self.folder}/server.pem
TLSCertificateKeyFile {self.folder}/server.key
{self.other_databases()}
database mdb
directory {self.folder}
dbnosync
suffix "{BASE}"
rootdn "{self.admin}"
rootpw {SERVICE_PASSWORD}
access to attrs=userPassword by anonymous auth
access to * by users read
overlay ppolicy
ppolicy_default "cn=policy,{BASE}"
""")
        self.launch("slapd", "-d", "none", "-f", self.folder / "slapd.conf", "-h", f"{self.plain_url} {self.url}")
        self.add(BASE, "objectClass: domain")
        self.add(self.dn("policy"), "objectClass: device", "objectClass: pwdPolicy", "pwdAttribute: userPassword",
                 "pwdLockout: TRUE", "pwdMaxFailure: 3")  # fmt: skip
        self.add_user("service", SERVICE_PASSWORD)
        self.add_group("shop")
        return self

    def other_databases(self) -> str:
        return ""

    def add_user(self, name: str, password: str = PASSWORD) -> None:
        self.add(self.dn(name), "objectClass: inetOrgPerson", f"uid: {name}", "sn: x", f"userPassword: {password}")

    def add_group(self, name: str) -> None:
        self.add(self.dn(name), "objectClass: groupOfNames", f"member: {self.admin}")

    def set_password(self, name: str, password: str) -> None:
        """The time of a change counts whole seconds, so this repeats it until that time differs."""
        def stamp() -> str:
            return self.tool("ldapsearch", "-LLL", "-b", self.dn(name), "pwdChangedTime")

        def changes_stamp() -> bool:
            before = stamp()
            self.change(self.dn(name), "replace", f"userPassword: {password}")
            return stamp() != before

        wait_until(changes_stamp, "a new time of change")

    def disable(self, name: str) -> None:
        self.change(self.dn(name), "replace", "pwdAccountLockedTime: 000001010000Z")


class UnwillingSlapd(Slapd):
    """A bind below ou=inactive gets result 53, as an inactive account does in 389 Directory Server."""

    def other_databases(self) -> str:
        (self.folder / "inactive").mkdir()
        return f"""database mdb
directory {self.folder}/inactive
dbnosync
suffix "ou=inactive,{BASE}"
rootdn "{self.admin}"
subordinate
restrict bind"""


class Samba(Directory):
    kind = "ad"
    admin = "Administrator@shop.test"

    def __init__(self) -> None:
        if os.geteuid() != 0:
            raise unittest.SkipTest("Samba needs root")
        # Samba's ports are fixed, so it gets a loopback address of its own.
        port = free_ports(1)[0]
        super().__init__(f"127.89.{port >> 8}.{port & 255}", 389, 636)

    def start(self) -> Directory:
        options = {
            "interfaces": f"{self.host}/8", "bind interfaces only": "yes", "server services": "ldap",
            "tls certfile": self.folder / "server.pem", "tls keyfile": self.folder / "server.key",
            "tls cafile": self.ca, "pid directory": self.folder, "ncalrpc dir": self.folder / "rpc",
            "log file": self.folder / "samba.log", "old password allowed period": 0,
            "vfs objects": "dfs_samba4 acl_xattr xattr_tdb",
        }  # fmt: skip
        flags = [f"--option={name}={value}" for name, value in options.items()]
        config = self.folder / "etc/smb.conf"
        config.parent.mkdir()
        config.touch()
        run(
            "samba-tool", "domain", "provision", "--configfile", config, "--targetdir", self.folder,
            "--realm", "SHOP.TEST", "--domain", "SHOP", "--host-name", "dc1", "--host-ip", self.host,
            "--server-role", "dc", "--dns-backend", "NONE", "--adminpass", SERVICE_PASSWORD, *flags,
        )  # fmt: skip
        self.launch("samba", "--interactive", "--model", "single", "--configfile", config, *flags)
        self.change(BASE, "replace", "lockoutThreshold: 3")
        self.add_user("service", SERVICE_PASSWORD)
        self.add_group("shop")
        return self

    @staticmethod
    def password_line(password: str) -> str:
        return "unicodePwd:: " + base64.b64encode(f'"{password}"'.encode("utf-16-le")).decode()

    def add_user(self, name: str, password: str = PASSWORD) -> None:
        self.add(self.dn(name), "objectClass: user", f"sAMAccountName: {name}", f"userPrincipalName: {name}@shop.test",
                 "userAccountControl: 512", self.password_line(password))  # fmt: skip

    def add_group(self, name: str) -> None:
        self.add(self.dn(name), "objectClass: group")

    def set_password(self, name: str, password: str) -> None:
        self.change(self.dn(name), "replace", self.password_line(password))

    def disable(self, name: str) -> None:
        self.change(self.dn(name), "replace", "userAccountControl: 514")
