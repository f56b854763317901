import { type Clock, VALUES_MAX } from "@quorate/base";
import { type ClientFrame, DIRECT_ROUTE } from "@quorate/client";
import { KV_NAME, kvMachine } from "@quorate/kv";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import {
  type ClientPort,
  createClientPort,
  createPeerTransportOver,
  type ServedReplica,
  type Socket,
  type SocketEvents,
} from "@quorate/net";
import {
  encodeClientFrames,
  encodeClientHello,
  encodePeerHello,
  encodePeerMessage,
  encodeSender,
  joinItems,
} from "@quorate/net/codec";
import { ClientAccess } from "../../../packages/server/src/security/client-access.ts";
import { hashOf } from "../../../packages/server/src/security/tokens.ts";
import { guardClient } from "../../../packages/net/src/server/client-guard.ts";
import { FILLERS, listOf, WAYS_IN } from "./bloat.ts";
import { mutated, randomFrom } from "./mutate.ts";

const TOKEN = "a token of the test";
const bytes = new Uint8Array([1, 2, 3]);

/** One in so many connections sends a request with too many values. */
const BLOAT_PERIOD = 1_000;
/** No mutation makes a request this long, and each bloated one is longer. */
const BLOATED_BYTES_MIN = 10_000;

/** Returns a request with too many values, or a message that has them itself. */
function bloatedMessage(random: (below: number) => number): Uint8Array {
  const way = Object.values(WAYS_IN)[random(Object.keys(WAYS_IN).length + 1)];
  // The last filler is so dense that a room could send it, and such effects must pass.
  const filler = FILLERS[random(FILLERS.length - (way === WAYS_IN["an effect"] ? 1 : 0))];
  return way === undefined
    ? listOf(filler, 3 * VALUES_MAX)
    : encodeClientFrames([way(filler, VALUES_MAX + 1 + random(1_000))]);
}

/** A clock that stands still. `endTurn` runs what waits for the end of the turn. */
class StillClock implements Clock {
  #due: (() => void)[] = [];
  readonly nowMs = (): number => 0;
  readonly wallMs = (): number => 0;
  readonly uptimeMs = (): number => 0;
  readonly after = () => (): void => undefined;
  readonly endOfTurn = (run: () => void): void => void this.#due.push(run);
  endTurn(): void {
    while (this.#due.length > 0) for (const run of this.#due.splice(0)) run();
  }
}

/** The two ends of a connection in memory. */
interface Line {
  readonly open: (events: SocketEvents) => Socket;
  send(frame: Uint8Array): void;
  readonly isClosed: () => boolean;
  end(): void;
}

function line(): Line {
  let events: SocketEvents | null = null;
  let isClosed = false;
  const close = (code: number): void => {
    if (isClosed) return;
    isClosed = true;
    events?.closed({ code, reason: "", refused: false });
  };
  return {
    open(given) {
      events = given;
      return { send: () => undefined, queuedBytes: 0, ping: () => undefined, close, terminate: () => close(1006) };
    },
    send(frame) {
      if (!isClosed) events!.message(frame);
    },
    isClosed: () => isClosed,
    end: () => close(1006),
  };
}

/** Frames as a client of the key-value store and the locks sends them. */
function clientFrames(): readonly Uint8Array[] {
  const { command, query, watch } = kvMachine().codecs;
  const call = (id: number, machine: string, encoded: Uint8Array): ClientFrame => {
    return {
      kind: "call",
      id,
      ...DIRECT_ROUTE,
      session: id === 1 ? 0 : 7,
      number: id,
      releasedTo: 0,
      machine,
      command: encoded,
    };
  };
  const range = { kind: "span", from: "app/", end: "app/z" } as const;
  const page = { kind: "range", range, after: "", limit: 0, flags: 0 } as const;
  const put = { kind: "put", key: "app/a", value: bytes, flags: 0, ttlMs: 0 } as const;
  const when = [{ kind: "value", range, operator: "=", operand: bytes }] as const;
  const transaction = { kind: "transaction", when, operations: [put, page], otherwise: [] } as const;
  const wants = [{ lock: "jobs/a", mode: "exclusive", permits: 0, permitsMax: 0 }] as const;
  const acquire = { kind: "acquire", claim: 1, wants, wait: true, delayMs: 0, sessionTtlMs: 9, value: bytes } as const;
  const frames: readonly ClientFrame[] = [
    call(1, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs: 10_000 })),
    call(2, KV_NAME, command.encode(put)),
    call(3, KV_NAME, command.encode(transaction)),
    call(4, LOCK_MACHINE, lockMachine.codecs.command.encode(acquire)),
    {
      kind: "read",
      ...DIRECT_ROUTE,
      id: 5,
      level: "session",
      minRevision: 3,
      machine: KV_NAME,
      query: query.encode({ ...page, atRevision: 0 }),
    },
    {
      kind: "watch",
      ...DIRECT_ROUTE,
      id: 6,
      minRevision: 3,
      windowBytes: 4096,
      machine: KV_NAME,
      request: watch.encode({ range, afterRevision: 0, flags: 0 }),
    },
    { kind: "more", id: 6, bytes: 100 },
    { kind: "cancel", id: 6 },
    { kind: "status", id: 8 },
    { kind: "snapshot", id: 9, ...DIRECT_ROUTE, slot: 0, position: 0, minRevision: 0 },
    { kind: "activate", id: 10, ...DIRECT_ROUTE, force: false },
    { kind: "members", id: 11, ...DIRECT_ROUTE, action: "remove", node: 2, force: true },
    { kind: "ping", id: 12 },
    { kind: "node-request", id: 13, topic: "map", content: bytes },
  ];
  const puts = [14, 15, 16].map((id) => call(id, KV_NAME, command.encode(put)));
  const single = frames.map((frame) => encodeClientFrames([frame]));
  return [...single, encodeClientFrames(frames), encodeClientFrames(puts), encodeClientFrames([...frames, ...puts])];
}

/** Frames as a node sends them to another one. */
function peerFrames(): readonly Uint8Array[] {
  const sender = encodeSender(1, { node: 1, incarnation: 5, life: 1, unit: 4, unitAtStart: 2 });
  const entry = { slot: 4, ballot: 1025, origin: 1025, anchored: false, kind: "batch", bytes } as const;
  const items = [
    encodePeerMessage({ kind: "prepare", ballot: 1025, slotFrom: 1, chosenTo: 0 }),
    encodePeerMessage({ kind: "accept", ballot: 1025, startSlot: 1, entries: [entry], ackFrom: 1, ackTo: 3 }),
    encodePeerMessage({ kind: "learn", entries: [entry], floors: [], chosenTo: 4 }),
    encodePeerMessage({ kind: "snapshot-chunk", slot: 3, position: 0, bytesTotal: 9, checksum: 1, bytes }),
    encodePeerMessage({
      kind: "announcement",
      machines: [{ name: "kv", versionMin: 1, versionMax: 1 }],
      limits: { a: 1 },
      settings: {},
      addresses: [{ node: 1, version: 2, endpoint: "ws://127.0.0.1:1" }],
    }),
  ];
  return [...items.map((item) => joinItems([sender, item])), joinItems([sender, ...items])];
}

/** Without access control, so that only the size stands between the request and the replica. */
function sendBloat(clients: ClientPort, random: (below: number) => number): void {
  const caller = line();
  clients.accept(caller.open);
  caller.send(encodeClientHello({ cluster: "c", credential: "" }));
  caller.send(bloatedMessage(random));
  caller.end();
}

/** What the ports did with the frames. */
export interface FuzzResult {
  readonly frames: number;
  readonly closed: number;
  /** Requests that reached the replica, although the rights of the client or their size do not allow them. */
  readonly leaked: number;
  /** Connections that the ports still count after all have ended. */
  readonly left: number;
}

/**
 * Sends mutated frames of clients and peers to the ports that a node uses, with access control in
 * front. Throws whatever a port throws: in a node, that would end the process.
 */
export function fuzzPorts(seed: number, count: number): FuzzResult {
  const random = randomFrom(seed);
  const clock = new StillClock();
  let leaked = 0;
  const leak = (): void => void (leaked += 1);
  const leakIfBloated = ({ length }: Uint8Array): void => {
    if (length > BLOATED_BYTES_MIN) leak();
  };
  const replica: ServedReplica = {
    submit: (request) => {
      if (request.session !== 0) leak();
    },
    read: (_level, _revision, _machine, query) => leakIfBloated(query),
    watch: (_revision, _machine, request) => leakIfBloated(request),
    snapshot: leak,
    activate: leak,
    status: () => ({ revision: 1, leader: 1 }),
    followLeader: () => undefined,
  };
  const common = { cluster: "c", node: 2, clock };
  const clients = createClientPort({
    ...common,
    endpoints: new Map(),
    replica: () => replica,
    status: () => (leak(), {}),
    changeMembers: leak,
    answerNodeRequest: (_topic, content) => leakIfBloated(content),
  });
  const grants = { read: ["app/"], write: ["app/"], lock: ["jobs/"], machines: [], metrics: false, admin: false };
  const access = new ClientAccess("c", [{ name: "t", sha256: hashOf(TOKEN), ...grants }]);
  const counters = { add: () => undefined, read: () => ({}) };
  const peers = createPeerTransportOver({
    ...common,
    peers: new Map([[1, "ws://127.0.0.1:1"]]),
    seed: 1,
    openSocket: (_url, events) => line().open(events),
  });
  peers.open(
    () => undefined,
    () => undefined,
  );
  const fromClients = clientFrames();
  const fromPeers = peerFrames();
  const clientHello = encodeClientHello({ cluster: "c", credential: TOKEN });
  const peerHello = encodePeerHello({ cluster: "c", node: 1, incarnation: 5, credential: "" });
  const limits = { clientFrameBytesMax: 1_000, clientQueueBytesMax: 1_000_000 };
  let closed = 0;
  for (let sent = 0; sent < count; sent++) {
    if (sent % BLOAT_PERIOD === 0) sendBloat(clients, random);
    const caller = line();
    const isClient = random(2) === 0;
    if (isClient) {
      clients.accept(guardClient(caller.open, { access, owner: null, counters, limits, endOfTurn: setImmediate }));
    } else peers.accept(caller.open);
    // Some callers send garbage instead of a hello.
    if (random(16) > 0) caller.send(isClient ? clientHello : peerHello);
    caller.send(mutated(isClient ? fromClients : fromPeers, random));
    clock.endTurn();
    if (caller.isClosed()) closed += 1;
    caller.end();
    clock.endTurn();
  }
  const left = clients.connections();
  clients.close();
  peers.close();
  return { frames: count, closed, leaked, left };
}
