"""Stores linked sites, a zstd backup and a user with command rules, as the program $KVSTORE_BIN writes them."""

# mypy: allow-untyped-calls
import argparse
import pathlib
import tarfile

from harness.feeds import Site, SitesTestCase
from harness.released import PASSWORD
from harness.security import grant

SMALL_LOG = ("--wal-segment-bytes", "4MiB")
WORKER_RULES = ("~job:*", "&jobs.*", "+@hash", "-hdel", "+publish", "+config|get", "(%R~log:* +get)")


def pack(archive: pathlib.Path, members: dict[str, pathlib.Path]) -> None:
    with tarfile.open(archive.with_suffix(".tar.xz"), "x:xz") as packed:
        for name, path in members.items():
            packed.add(path, name)


def stop(site: Site) -> pathlib.Path:
    """Returns: its data directory."""
    node = site.node
    assert node.terminate() == 0, node.log()
    return pathlib.Path(node.data_dir)


def store_linked_sites(servers: SitesTestCase, output: pathlib.Path) -> None:
    """eu owns a link in each direction, named like its prefix. Both sites end with changes that they have not sent."""
    eu, us = servers.site("eu", *SMALL_LOG), servers.site("us", *SMALL_LOG, secured=True)
    us.redis("ACL", "SETUSER", "admin", f">{PASSWORD}")
    key = us.add_key("eu", grant("read link"))
    eu.redis("MSET", "both:kept", "eu", "both:deleted", "eu", "push:kept", "eu")
    us.redis("HSET", "pull:hash", "kept", "us")
    for name in ("both", "pull", "push"):
        url = us.url.replace("http", "https")
        eu.link(name, url, name, f"{name}:", remote_api_key=key, remote_cacert=us.ca, keep_deletes="3650d")
        eu.sync(name)

    eu.cli("link", "pause", "both")
    eu.put("both:conflict", "eu")
    us.put("both:conflict", "us")
    eu.cli("link", "resume", "both")
    eu.sync("both")

    for name in ("both", "pull", "push"):
        eu.cli("link", "pause", name)
    eu.pipeline([("MSET", "both:from-eu", "eu", "both:raced", "eu", "push:unsent", "eu"), ("DEL", "both:deleted")])
    us.pipeline([("MSET", "both:from-us", "us", "both:raced", "us"), ("HSET", "pull:hash", "unsent", "us")])
    pack(output / "linked-sites", {"eu": stop(eu), "us": stop(us)})


def store_rules_and_backups(servers: SitesTestCase, output: pathlib.Path) -> None:
    """The backups are of the node that has the user. `content` has an export for each of them."""
    files = {name: servers.folder / name for name in ("repository", "test.key", "content")}
    files["content"].mkdir()
    files["test.key"].write_text("5a" * 32)
    files["test.key"].chmod(0o600)
    site = servers.site("n1", *SMALL_LOG, secured=True)
    site.redis("ACL", "SETUSER", "admin", f">{PASSWORD}")
    site.redis("ACL", "SETUSER", "worker", "on", f">{PASSWORD}", *WORKER_RULES)
    site.redis("HSET", "job:1", "state", "done")
    # Before it has a repository, so that it refers to no path outside the archive.
    pack(output / "command-rules", {"data": stop(site)})
    servers.wait_healthy(site.nodes[0].start())

    def back_up(name: str, *flags: str) -> None:
        site.cli("backup", "create", name, *flags)
        (files["content"] / f"{name}.ndjson").write_text(site.cli("export"))

    site.cli("backup", "init", files["repository"], "--key", f"file:{files['test.key']}")
    site.pipeline([("MSET", "changed", "old", "deleted", "old"), ("RPUSH", "list", *range(2000))])
    back_up("full")
    site.pipeline([("SET", "changed", "new"), ("DEL", "deleted"), ("LSET", "list", 1000, "new")])
    back_up("incremental", "--incremental")
    stop(site)
    pack(output / "backup-zstd", files)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=pathlib.Path, help="tests/compat/released/COMMIT; no archive is overwritten")
    output = parser.parse_args().output
    servers = SitesTestCase()
    servers.setUp()
    try:
        store_linked_sites(servers, output)
        store_rules_and_backups(servers, output)
    finally:
        servers.doCleanups()


if __name__ == "__main__":
    main()
