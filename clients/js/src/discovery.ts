import dns from "node:dns/promises";
import { type Channel, CONNECT_MS_MAX } from "./channel.js";
import type { Config } from "./config.js";
import { PermissionDeniedError, UnavailableError } from "./errors.js";
import { asFailure, Failure } from "./failure.js";
import { methods } from "./methods.js";
import type * as pb from "./pb.js";
import { Peer } from "./peer.js";
import { now } from "./time.js";
import { invoke } from "./transport.js";
import { isLoopback, parseEndpoint, splitAddress } from "./url.js";
import { type Latch, Scope } from "./waiting.js";

const RESOLVE_EVERY_MS = 30_000;
const LIST_EVERY_MS = 60_000;
const URGENT_LIST_EVERY_MS = 2000;

/** What is known about the nodes of a cluster. */
export interface Findings {
  /** The given addresses, each with those that it resolves to. */
  names: Map<string, string[]>;
  members: pb.Node[];
  /** The address that gave the members. */
  source: string;
}

/** Searches for further nodes. Calls drive it, so an idle client is silent. */
export class Discovery {
  readonly #found: Findings;
  #resolveAt = 0;
  /** Infinity: it is being asked for, or must not be. */
  #listedAt = -Infinity;
  #listEveryMs = LIST_EVERY_MS;

  constructor(
    private readonly config: Config,
    private readonly closed: Latch,
    private readonly tell: (wanted: Map<string, Peer>) => void,
  ) {
    this.#found = { names: new Map(config.addresses.map((address) => [address, []])), members: [], source: "" };
  }

  hurry(): void {
    this.#listEveryMs = URGENT_LIST_EVERY_MS;
  }

  runIfDue(time: number, channel: Channel | undefined): void {
    if (time >= this.#resolveAt) void this.#resolve();
    if (channel && time > this.#listedAt + this.#listEveryMs) void this.#list(channel);
  }

  /** Guards against an advertised address that leads to another cluster from here. */
  async checkMembership(channel: Channel): Promise<void> {
    const identity = (node: pb.Node) => `${node.id} ${node.name} ${node.peerAddress}`;
    const theirs = new Set((await this.#askMembers(channel)).map(identity));
    const ours = this.#found.members;
    if (2 * ours.filter((node) => theirs.has(identity(node))).length <= ours.length) {
      throw new Failure(UnavailableError, "it is a node of another cluster");
    }
  }

  async #resolve(): Promise<void> {
    this.#resolveAt = Infinity;
    // Connecting reports a name that does not resolve.
    await Promise.allSettled(
      this.config.addresses.map(async (name) => {
        const { host, port } = splitAddress(name);
        const found = await dns.lookup(host, { all: true });
        this.#found.names.set(
          name,
          found.map(({ address, family }) => (family === 6 ? `[${address}]:${port}` : `${address}:${port}`)),
        );
      }),
    );
    this.#resolveAt = now() + RESOLVE_EVERY_MS;
    this.#publish();
  }

  async #list(channel: Channel): Promise<void> {
    this.#listedAt = Infinity;
    this.#listEveryMs = LIST_EVERY_MS;
    channel.beginStream();
    try {
      this.#found.members = await this.#askMembers(channel);
      this.#found.source = channel.peer.address;
      this.#publish();
    } catch (error) {
      const failure = asFailure(error);
      if (failure.type === PermissionDeniedError) return; // asking again would only fill the audit log
      if (failure.repeatable) this.hurry();
    } finally {
      channel.endStream();
    }
    this.#listedAt = now();
  }

  async #askMembers(channel: Channel): Promise<pb.Node[]> {
    const scope = new Scope(this.closed, now() + CONNECT_MS_MAX);
    const metadata = this.config.login.metadata ?? (await this.config.login.fetch(scope));
    if (metadata instanceof Failure) throw metadata;
    return (await invoke({ channel, metadata, scope }, methods.listNodes, {})).nodes;
  }

  #publish(): void {
    if (!this.closed.isSet) this.tell(wantedPeers(this.#found));
  }
}

export function wantedPeers({ names, members, source }: Findings): Map<string, Peer> {
  const wanted = new Map<string, Peer>();
  const aliases = new Map<string, Peer>();
  for (const [name, addresses] of names) {
    const given = new Peer(name);
    wanted.set(name, given);
    for (const address of addresses) {
      if (addresses.length === 1 || isLoopback(name)) aliases.set(address, given);
      else if (!wanted.has(address)) wanted.set(address, new Peer(address, name));
    }
  }
  // Behind a tunnel or a container's port, the members' loopback addresses are not this machine's.
  const asked = [source, ...(names.get(source) ?? [])];
  const isLocal = isLoopback(source) && members.some((node) => asked.includes(node.grpcAddress));
  for (const { grpcAddress, zone } of members) {
    const address = parseEndpoint(grpcAddress);
    if (!address || /^(0\.0\.0\.0|\[::\]):/.test(address)) continue;
    let peer = wanted.get(address) ?? aliases.get(address);
    if (!peer && members.length > 1 && (isLocal || !isLoopback(address))) {
      peer = new Peer(address, address, true);
      wanted.set(address, peer);
    }
    if (peer) peer.zone = zone;
  }
  return wanted;
}
