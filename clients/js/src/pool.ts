import { Channel, CONNECT_MS_MAX, STREAMS_MAX } from "./channel.js";
import type { Config } from "./config.js";
import { Discovery } from "./discovery.js";
import { DeadlineExceededError } from "./errors.js";
import { asFailure, type Failure } from "./failure.js";
import { Peer } from "./peer.js";
import { backoff, now, PAUSE_MS_MIN } from "./time.js";
import { Latch, Scope } from "./waiting.js";

const PEERS_IN_USE = 3;
const PEERS_MAX = 256;
const CHANNELS_PER_PEER_MAX = 16;

/** Chooses the node for each attempt, and owns the connections. */
export class Pool {
  /** Set, and replaced, when a connection is made or fails. */
  changed = new Latch();
  /** The own zone first, otherwise in a random order that stays. */
  #peers: Peer[] = [];
  readonly #discovery: Discovery | undefined;

  constructor(
    private readonly config: Config,
    private readonly closed: Latch,
  ) {
    // Each connection to a balancer may lead to another node.
    const copies = !config.discover && config.addresses.length === 1 ? PEERS_IN_USE : 1;
    for (let i = 0; i < copies; i++) for (const address of config.addresses) this.#add(new Peer(address));
    if (config.discover) this.#discovery = new Discovery(config, closed, (wanted) => this.#update(wanted));
    closed.listen(() => this.#update(new Map()));
  }

  /**
   * Returns a channel, which must be released. `failed` lists where the call has failed, the latest last.
   * A patient call waits for a better node that is connecting.
   */
  pick(failed: Peer[], patient: boolean): Channel | undefined {
    const time = now();
    let channel = this.#pickHealthy(time, failed);
    if (!channel && !(patient && this.#peers.some(isPromising))) channel = this.#pickAny(time, failed);
    this.#discovery?.runIfDue(time, channel);
    channel?.beginCall();
    return channel;
  }

  /** Ends an attempt, and judges the node by it unless the caller has cut it short. */
  release(channel: Channel, failure?: Failure, cutShort = false): void {
    if (!failure?.blamesNode) {
      channel.peer.succeed();
    } else if (!cutShort) {
      this.#discovery?.hurry();
      // The connection may be what hangs.
      if (channel.peer.fail(now()) && failure.type === DeadlineExceededError) channel.retire();
    }
    channel.endCall();
  }

  /** Says, by address, why nodes have no connection for a further call. */
  *problems(): Iterable<[string, string]> {
    for (const { address, problem, dialing, channels } of this.#peers) {
      if (problem || dialing) {
        yield [address, problem || "still connecting"];
      } else if (channels.size === CHANNELS_PER_PEER_MAX) {
        yield [address, `a client opens at most ${CHANNELS_PER_PEER_MAX * STREAMS_MAX} streams to a node`];
      }
    }
  }

  /** Takes the less busy of two. */
  #pickHealthy(time: number, failed: Peer[]): Channel | undefined {
    const ready: Channel[] = [];
    let connecting = 0;
    for (const peer of this.#peers) {
      if (ready.length + connecting === PEERS_IN_USE) break;
      if (ready[0] && this.#distance(peer) > this.#distance(ready[0].peer)) break;
      if (time < peer.restUntil || failed.includes(peer)) continue;
      const channel = peer.usable();
      if (!channel) {
        this.#dial(peer, time);
        if (isPromising(peer)) connecting++;
      } else if (!peer.isSuspect || channel.calls === 0) {
        ready.push(channel); // after a rest, a node gets one probe at a time
      }
    }
    const drawn = Math.floor(Math.random() * ready.length);
    const first = ready[drawn];
    const second = ready[(drawn + 1) % ready.length];
    return first && second && second.calls < first.calls ? second : first;
  }

  /** Ignores rests, and takes the node that the call has left alone for longest. */
  #pickAny(time: number, failed: Peer[]): Channel | undefined {
    let best: Channel | undefined;
    for (const peer of this.#peers) {
      const channel = peer.usable();
      if (!channel) this.#dial(peer, time);
      else if (!best || failed.indexOf(peer) < failed.indexOf(best.peer)) best = channel;
    }
    return best;
  }

  #distance(peer: Peer): number {
    return this.config.zone && peer.zone !== this.config.zone ? 1 : 0;
  }

  #dial(peer: Peer, time: number): void {
    if (!peer.dialing && time >= peer.redialAt && peer.channels.size < CHANNELS_PER_PEER_MAX) void this.#connect(peer);
  }

  async #connect(peer: Peer): Promise<void> {
    peer.dialing = true;
    let channel: Channel | undefined;
    try {
      channel = new Channel(peer, this.config);
      await channel.connect(new Scope(this.closed, now() + CONNECT_MS_MAX));
      if (peer.isAdvertised) await this.#discovery?.checkMembership(channel);
      peer.problem = "";
      peer.redialAt = now() + PAUSE_MS_MIN;
      if (this.#peers.includes(peer)) channel.serve();
      else channel.retire();
    } catch (error) {
      channel?.retire();
      peer.problem = asFailure(error).message.replace(
        /^No connection established\. Last error: |\.? Resolution note: $/g,
        "",
      );
      peer.redialAt = now() + backoff(peer.failures);
      peer.fail(now());
    }
    peer.dialing = false;
    this.changed.set();
    this.changed = new Latch();
  }

  #add(peer: Peer): void {
    this.#peers.splice(Math.floor(Math.random() * (this.#peers.length + 1)), 0, peer);
  }

  /** Keeps the order and the health of the nodes that stay. */
  #update(wanted: Map<string, Peer>): void {
    this.#peers = this.#peers.filter((peer) => {
      const found = wanted.get(peer.address);
      if (found) peer.zone = found.zone;
      else peer.retireChannels();
      return wanted.delete(peer.address);
    });
    for (const peer of wanted.values()) if (this.#peers.length < PEERS_MAX) this.#add(peer);
    this.#peers.sort((a, b) => this.#distance(a) - this.#distance(b));
  }
}

function isPromising(peer: Peer): boolean {
  return peer.dialing && peer.failures === 0;
}
