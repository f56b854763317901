/** A connection in the network: its handshake, the two wires between its ends, and what faults do to them. */
import type { HostStep } from "../faults/host-step.ts";
import type { ConnectionHit } from "../faults/kinds/kind.ts";
import { KINDS } from "../faults/kinds/table.ts";
import type { AimedFault } from "../options.ts";
import type { TcpAddress } from "../platform/tcp-stack.ts";
import type { Connection, Side } from "../story/connections.ts";
import type { Session } from "../story/statements/session.ts";
import { COUNTED_IF_USED, COUNTED_OF_HOSTS } from "../story/story.ts";
import { covers, keyOf } from "./addresses.ts";
import { type Attachment, Endpoint } from "./endpoint.ts";
import type { SocketOwner, Surroundings } from "./socket-owner.ts";
import type { Station } from "./station.ts";
import { classifyHttp, Topics } from "./topics.ts";
import { type Segment, Wire } from "./wire.ts";

const OTHER = { client: "server", server: "client" } as const;
const LOOPBACK_MS = 0.05;
/** A request that is left out fails after this time, so that a client without a pause does not spin. */
const LEFT_OUT_MS = 100;
const RESET: Segment = { type: "reset" };

/** One side, with the wire on which it sends. */
interface Half {
  readonly station: Station;
  readonly wire: Wire;
  /** Null until the server accepts. */
  endpoint: Endpoint | null;
  /** Drawn at its latest step. */
  latencyMs: number;
  /** Hits the next segment that its process sends. */
  fault: AimedFault | undefined;
}

export class TcpConnection {
  readonly #hosts: Surroundings;
  readonly #shown: Connection;
  readonly #halves: Readonly<Record<Side, Half>>;
  readonly #topics = new Topics();
  /** Set for a connection to a database. It replaces `#topics`, and the story's observer. */
  readonly #session: Session | null;
  #isLeftOut = false;
  /** Once the network has forgotten the connection, it drops all segments until this time, and then answers with resets. */
  #silentUntilMs: number | null = null;
  #isReset = false;
  #isOfCheck = false;

  constructor(hosts: Surroundings, id: number, client: Station, server: Station, port: number) {
    const halfOf = (side: Side, station: Station): Half => {
      const wire = new Wire(hosts.stage.cluster.time, {
        isBlocked: () => this.#isBlocked(side),
        arrive: (segment) => this.#arrive(OTHER[side], segment),
        noteBlocked: (ms) => this.#halves[side].endpoint?.noteUnacknowledged(ms),
      });
      return { station, wire, endpoint: null, latencyMs: LOOPBACK_MS, fault: undefined };
    };
    this.#hosts = hosts;
    this.#shown = { id, client: client.name, server: server.name, port };
    this.#halves = { client: halfOf("client", client), server: halfOf("server", server) };
    this.#session = server.database?.create(hosts.stage.story, this.#shown) ?? null;
  }

  /** Returns the end of the client. */
  open(owner: SocketOwner, local: TcpAddress, remote: TcpAddress): Endpoint {
    const { server } = this.#shown;
    this.#isOfCheck = owner.isCheck;
    this.#prepareSend("client", owner, owner.stepOf("connect", "socket", server), `before it connects to ${server}`);
    const endpoint = this.#createEndpoint("client", owner, local, remote);
    if (!owner.process.isAlive) return endpoint;
    this.#halves.server.latencyMs = this.#halves.client.latencyMs;
    if (this.#session === null) this.#hosts.stage.story.connections?.opened(this.#shown);
    else this.#halves.server.station.database!.byAddress.set(keyOf(local), this.#session);
    this.#send("client", owner, { type: "syn" });
    return endpoint;
  }

  #createEndpoint(side: Side, owner: SocketOwner, local: TcpAddress, remote: TcpAddress): Endpoint {
    const { stage } = this.#hosts;
    const { story } = stage;
    const { time } = stage.cluster;
    const peer = this.#shown[OTHER[side]];
    const attachment: Attachment = {
      later: (task) => owner.later(task),
      after: (ms, task) => time.after(ms, task),
      clock: { nowMs: () => time.trueMs, after: (ms, task) => time.at(time.nowMs + ms, task, true) },
      aroundWrite: (bytes, write) => this.#write(side, owner, bytes, write),
      mayRead: (topic) => {
        owner.take(owner.stepOf("read", topic, peer), `before it receives ${topic} from ${peer}`);
        return owner.process.isRunning;
      },
      noteRead: (bytes) => {
        story.count(COUNTED_OF_HOSTS.messagesReceived);
        story.connections?.read(this.#shown, side, bytes);
        this.#session?.read(side, bytes);
        this.#halves[OTHER[side]].endpoint!.widenWindow(bytes.length);
      },
      noteClosed: (how) => {
        owner.endpoints.delete(endpoint);
        if (this.#isLeftOut) return;
        story.connections?.closed(this.#shown, side, how);
        this.#session?.closed(side, how);
      },
      send: (segment) => this.#send(side, owner, segment),
      answer: (segment) => this.#transmit(side, segment),
      abandon: () => this.#halves[side].wire.abandon(),
      isReachable: () => !this.#isBlocked("client") && !this.#isBlocked("server"),
      isLoaded: () => stage.isLoaded(),
    };
    const endpoint = new Endpoint(attachment, side === "client" ? "connecting" : "open", local, remote);
    this.#halves[side].endpoint = endpoint;
    owner.endpoints.add(endpoint);
    return endpoint;
  }

  #write(side: Side, owner: SocketOwner, bytes: Uint8Array, write: (topic: string) => void): void {
    const { story } = this.#hosts.stage;
    const peer = this.#shown[OTHER[side]];
    if (this.#isLeftOut) return;
    const httpKind = this.#session === null ? classifyHttp(bytes) : undefined;
    const { topic, beginsWork, hasStatement } = this.#session?.prepareWrite(side, bytes) ?? {
      topic: this.#topics.next(bytes),
      beginsWork: httpKind === "request",
      hasStatement: false,
    };
    if (beginsWork && owner.leavesOutRequest()) return this.#leaveOut();
    if (hasStatement) owner.takeStatement(topic, peer);
    this.#prepareSend(side, owner, owner.stepOf("write", topic, peer), `before it sends ${topic} to ${peer}`);
    if (!owner.process.isAlive) return;
    story.count(COUNTED_OF_HOSTS.messages);
    story.connections?.wrote(this.#shown, side, bytes);
    this.#session?.wrote();
    if (httpKind !== undefined) this.#tally(side, httpKind);
    write(topic);
    owner.take(owner.stepOf("wrote", topic, peer), `right after it sends ${topic} to ${peer}`);
  }

  #leaveOut(): void {
    this.#isLeftOut = true;
    this.#hosts.stage.cluster.time.after(LEFT_OUT_MS, () => {
      for (const { endpoint } of Object.values(this.#halves)) endpoint?.receive(RESET);
    });
  }

  /** @param kind - "request", or the status of a reply. */
  #tally(side: Side, kind: string): void {
    const { tally } = this.#hosts.stage.story;
    const replies = this.#isOfCheck ? tally.repliesToInvariants : tally.replies;
    if (side === "client" && kind === "request") replies.noteRequest(this.#shown.server);
    if (side === "server" && kind !== "request") replies.noteReply(this.#shown.server, kind);
  }

  #prepareSend(side: Side, owner: SocketOwner, step: HostStep, when: string): void {
    const { stage, aim } = this.#hosts;
    const half = this.#halves[side];
    half.fault = owner.take(step, when);
    if (step.moment === "send") half.latencyMs = aim.latencyMs(step, stage.isLoaded());
    stage.cluster.hash.addText(step.site);
    stage.cluster.hash.add(stage.cluster.time.nowMs);
  }

  #send(side: Side, owner: SocketOwner, segment: Segment): void {
    const { stage, links } = this.#hosts;
    const half = this.#halves[side];
    const { fault } = half;
    half.fault = undefined;
    owner.afterPause(() => {
      // The machine of a dead process still closes its connections.
      if (segment.type === "fin" || segment.type === "reset") {
        if (!links.unpowered.has(half.station.name)) this.#transmit(side, segment);
      } else if (owner.process.isAlive) {
        const definition = fault && KINDS[fault.kind].atProcesses;
        if (definition?.family !== "connection" || stage.load.isClosed) this.#transmit(side, segment);
        else definition.strike(this.#hitOf(side, segment, fault!), fault!);
      }
    });
  }

  #transmit(side: Side, segment: Segment, extraMs: number = 0): void {
    const { stage, links } = this.#hosts;
    const { wire, latencyMs } = this.#halves[side];
    const busyUntilMs = links.find(this.#shown[side], this.#shown[OTHER[side]])?.busyUntilMs ?? 0;
    // After a reset, later bytes must not follow the lost ones.
    const sent = this.#isReset ? RESET : segment;
    const arrivalMs = wire.send(sent, Math.max(latencyMs, busyUntilMs - stage.cluster.time.nowMs), extraMs);
    if (extraMs > 0) stage.ledger.keepActive(arrivalMs - stage.cluster.time.nowMs);
  }

  #hitOf(side: Side, segment: Segment, { kind }: AimedFault): ConnectionHit {
    const { story, ledger, cluster } = this.#hosts.stage;
    const isData = segment.type === "data";
    return {
      peer: this.#shown[OTHER[side]],
      topic: isData ? segment.topic : "its handshake",
      size: isData ? segment.bytes.length : 0,
      tell: (counted, what) => {
        story.count(counted);
        ledger.record({ cause: "aimed", kind, target: this.#shown[side], text: what });
      },
      deliver: (extraMs, start, end) =>
        this.#transmit(side, isData ? { ...segment, bytes: segment.bytes.subarray(start, end) } : segment, extraMs),
      reset: () => {
        this.#isReset = true;
        this.#transmit("client", RESET);
        this.#transmit("server", RESET);
      },
      forget: (silentMs) => {
        this.#silentUntilMs ??= cluster.time.nowMs + silentMs;
        ledger.keepActive(silentMs);
      },
    };
  }

  /** Whether the segments that `side` sends are dropped now. */
  #isBlocked(side: Side): boolean {
    const { stage, links } = this.#hosts;
    const { network, time } = stage.cluster;
    const from = this.#halves[side].station;
    const to = this.#halves[OTHER[side]].station;
    if (from === to || from.machines === null || to.machines === null) return false;
    if (time.nowMs < (this.#silentUntilMs ?? 0) || links.unpowered.has(to.name)) return true;
    if ((links.find(from.name, to.name)?.cuts ?? 0) > 0) return true;
    // `faults.disconnect` cuts a life off from all addresses that exist then, which may lack that of a peer's latest life.
    return (
      network.isCut(from.machines.first.address, to.machines.latest.address) ||
      network.isCut(from.machines.latest.address, to.machines.first.address)
    );
  }

  #arrive(side: Side, segment: Segment): void {
    if (this.#silentUntilMs !== null) this.#halves[OTHER[side]].endpoint?.receive(RESET);
    else if (segment.type === "syn") this.#accept();
    else this.#halves[side].endpoint?.receive(segment);
  }

  /** The machine completes the handshake, even if the process is paused. */
  #accept(): void {
    const { story } = this.#hosts.stage;
    const { station } = this.#halves.server;
    const { local: from, remote: to } = this.#halves.client.endpoint!;
    const atPort = station.listenersAt(to.port);
    const listener = atPort.find(({ local }) => covers(local.address, to.address));
    if (this.#hosts.stage.isLoaded()) {
      const target = `${station.name}:${to.port}`;
      if (listener !== undefined) story.tally.ports.noteAccepted(target);
      else story.tally.ports.noteRefused(target, station.showListeners());
    }
    if (listener === undefined) {
      for (const { local } of atPort) {
        const what = `refuses ${this.#shown.client}, because it listens only at ${local.address}, and not at 0.0.0.0`;
        story.add("note", station.name, what).isNotable = true;
      }
      story.count(COUNTED_IF_USED.connectionsRefused);
      return this.#transmit("server", RESET);
    }
    const prefix = listener.local.address === "::" && !to.address.includes(":") ? "::ffff:" : "";
    const asSeen = ({ address, port }: TcpAddress): TcpAddress => ({ address: prefix + address, port });
    const endpoint = this.#createEndpoint("server", listener.owner, asSeen(to), asSeen(from));
    story.count(COUNTED_IF_USED.connections);
    this.#transmit("server", { type: "accept" });
    listener.owner.later(() => (station.listeners.has(listener) ? listener.accept(endpoint) : endpoint.close("reset")));
  }
}
