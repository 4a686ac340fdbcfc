import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import type { Config } from "./config.js";
import { UnavailableError } from "./errors.js";
import { Failure } from "./failure.js";
import { MESSAGE_BYTES_MAX } from "./limits.js";
import { methods } from "./methods.js";
import type { Peer } from "./peer.js";
import { now } from "./time.js";
import { invoke } from "./transport.js";
import { isLoopback, splitAddress } from "./url.js";
import { VERSION } from "./version.js";
import { Latch, type Scope } from "./waiting.js";

export const STREAMS_MAX = 900;
export const CONNECT_MS_MAX = 3000;
const SILENCE_MS_MAX = 60_000;
const BALANCED_AGE_MS = 600_000;

const CHANNEL_OPTIONS: grpc.ChannelOptions = {
  "grpc.primary_user_agent": `kvstore-js/${VERSION}`,
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  "grpc.service_config_disable_resolution": 1,
  // Or else a new channel inherits the connection that hangs.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.keepalive_time_ms": 20_000,
  "grpc.keepalive_timeout_ms": 5000,
  "grpc.client_idle_timeout_ms": 240_000,
  "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
  // Node's 64 KiB would make a large value wait for hundreds of round trips.
  "grpc-node.flow_control_window": 2 ** 20,
};

/**
 * One connection. It takes calls once it is ready, and is replaced when it breaks.
 * So a call that found no channel was certainly not sent.
 */
export class Channel {
  readonly stub: grpc.Client;
  #calls = 0;
  #streams = 0;
  #retired = false;
  // By the wall clock, which goes on while a serverless function is frozen.
  #usedAt = Date.now();
  readonly #renewAt: number;
  readonly #closed = new Latch();

  constructor(
    readonly peer: Peer,
    { credentials, discover }: Config,
  ) {
    this.#renewAt = discover ? Infinity : Date.now() + BALANCED_AGE_MS * (0.75 + Math.random() / 2);
    this.stub = new grpc.Client(`dns:${peer.address}`, closingWith(this.#closed, credentials), {
      ...CHANNEL_OPTIONS,
      "grpc.enable_http_proxy": isLoopback(peer.address) ? 0 : 1,
      "grpc.default_authority": peer.authority,
      ...(peer.authority !== peer.address && { "grpc.ssl_target_name_override": splitAddress(peer.authority).host }),
    });
  }

  get calls(): number {
    return this.#calls;
  }

  get hasRoom(): boolean {
    return this.#calls + this.#streams < STREAMS_MAX;
  }

  /** Whether a balancer may have dropped the connection, or should place it anew. */
  get isStale(): boolean {
    const time = Date.now();
    return time > this.#renewAt || (this.#calls + this.#streams === 0 && time - this.#usedAt > SILENCE_MS_MAX);
  }

  /** Resolves once the peer has spoken HTTP/2. Throws a Failure. */
  async connect(scope: Scope): Promise<void> {
    const raw = this.stub.getChannel();
    for (
      let state = raw.getConnectivityState(true);
      state !== grpc.connectivityState.READY;
      state = raw.getConnectivityState(true)
    ) {
      if (state === grpc.connectivityState.TRANSIENT_FAILURE) {
        // gRPC tells the reason only to a call, which fails at once.
        await invoke({ channel: this, metadata: new grpc.Metadata(), scope }, methods.listNodes, {});
      }
      const changed = new Latch();
      raw.watchConnectivityState(state, Infinity, () => changed.set());
      if (!(await scope.wait(changed))) {
        throw new Failure(UnavailableError, `no connection within ${CONNECT_MS_MAX} ms`);
      }
    }
  }

  /** Offers the channel to calls until its connection ends. */
  serve(): void {
    const raw = this.stub.getChannel();
    const onBreak = () => {
      if (this.#retired) return;
      this.peer.fail(now());
      this.retire();
    };
    this.peer.channels.add(this);
    if (raw.getConnectivityState(false) !== grpc.connectivityState.READY) onBreak();
    else raw.watchConnectivityState(grpc.connectivityState.READY, Infinity, onBreak);
  }

  beginCall(): void {
    this.#calls++;
  }

  endCall(): void {
    this.#calls--;
    this.#usedAt = Date.now();
    this.#closeIfDone();
  }

  beginStream(): void {
    this.#streams++;
  }

  endStream(): void {
    this.#streams--;
    this.#closeIfDone();
  }

  /** Closes the channel behind its last call. */
  retire(): void {
    this.#retired = true;
    this.peer.channels.delete(this);
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    // Not at once: this may be a callback in the middle of gRPC's change of state.
    if (this.#retired && this.#calls + this.#streams === 0) {
      queueMicrotask(() => {
        this.stub.close();
        this.#closed.set();
      });
    }
  }
}

/** grpc-js sends an IP address as the TLS server name, which Node refuses. The certificate must still name it. */
function omitAddressAsServerName(connector: object): void {
  const { connectionOptions } = connector as { connectionOptions?: ConnectionOptions };
  if (connectionOptions?.servername && isIP(connectionOptions.servername)) delete connectionOptions.servername;
}

/**
 * grpc-js leaves a socket open while its peer is silent, even if the channel is closed. Credentials are the only place
 * where it shows its sockets. A version without this hook works too, with that leak.
 */
function closingWith(closed: Latch, credentials: grpc.ChannelCredentials): grpc.ChannelCredentials {
  const hooked = Object.create(credentials) as grpc.ChannelCredentials;
  hooked._createSecureConnector = (...given) => {
    const connector = credentials._createSecureConnector(...given);
    omitAddressAsServerName(connector);
    const connect = connector.connect.bind(connector);
    connector.connect = (socket) => {
      socket.once(
        "close",
        closed.listen(() => setImmediate(() => socket.destroy())),
      );
      return connect(socket);
    };
    return connector;
  };
  return hooked;
}
