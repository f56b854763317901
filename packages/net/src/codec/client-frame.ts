import {
  checkBoolean,
  copyOf,
  countValues,
  decodePooledTuple,
  expectBytes,
  expectInt,
  expectList,
  expectTuple,
  plainBytes,
  VALUES_MAX,
} from "@quorate/base";
import {
  type CallFrame,
  type ClientFrame,
  DIRECT_ROUTE,
  type ErrorFrame,
  type GroupLeader,
  type NodeEndpoint,
  type Route,
  type ServerFrame,
  type ServerHello,
  type SitesReport,
} from "@quorate/client";
import { NODE_MAX } from "@quorate/paxos/ballot";
import {
  BadFrame,
  checkItemSize,
  decodeFrame,
  encodeFrame,
  fitMessage,
  FRAME_LIMITS,
  GROUP_MAX,
  type Item,
  readMilliseconds,
  readNatural,
  readText,
  readWord,
} from "./check.ts";
import { decodeErrorItems, encodeErrorItems } from "./error-frame.ts";
import { BLANK_CALL, countGroupable, decodeCalls, encodeCalls, GROUPED_CALLS_MAX } from "./grouped-calls.ts";
import { decodeStatus, encodeStatus } from "./status.ts";
import { ClientTag, MEMBER_ACTIONS, NO_REQUEST_ID, READ_LEVELS, NODE_FEATURES, ServerTag } from "./tags.ts";

/** The first message of a client. */
export interface ClientHello {
  /** The cluster that the client expects. An empty text means any. */
  readonly cluster: string;
  /** The secret that the node requires; empty if none is used. */
  readonly credential: string;
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

const WINDOW_BYTES_MAX = 2 ** 32 - 1;

/** Every valid message of up to 1 MiB is within this, and clients put only one frame into a larger one. */
const MESSAGE_VALUES_MAX = 2 * VALUES_MAX;
/** No byte of a tuple counts more than eight times. */
const UNCOUNTED_MESSAGE_BYTES_MAX = MESSAGE_VALUES_MAX / 8;

function limitValues(message: Uint8Array): void {
  if (countValues(message) > MESSAGE_VALUES_MAX)
    throw new BadFrame(`more than ${MESSAGE_VALUES_MAX} values in a message: send fewer frames in each`);
}

function expectHello(items: readonly Item[], length: number): Item {
  const item = items[0];
  if (items.length !== 1 || item === undefined || item[0] !== ClientTag.hello)
    throw new BadFrame("the first frame is a hello");
  checkItemSize(item, length);
  return item;
}

/** Encodes the first frame from a client. */
export function encodeClientHello(hello: ClientHello): Uint8Array {
  return encodeFrame([[ClientTag.hello, hello.cluster, hello.credential]]);
}

/**
 * Decodes the first frame from a client.
 *
 * @throws BadFrame for anything but exactly one hello.
 */
export function decodeClientHello(frame: Uint8Array): ClientHello {
  limitValues(frame);
  return decodeFrame(frame, (items) => {
    const item = expectHello(items, 3);
    return { cluster: readText(item[1]), credential: readText(item[2]) };
  });
}

/** Encodes the first frame to a client. */
export function encodeServerHello(hello: ServerHello): Uint8Array {
  return encodeFrame([[ServerTag.hello, hello.cluster, hello.node, encodeEndpoints(hello.endpoints)]]);
}

/**
 * Decodes the first frame to a client.
 *
 * @throws BadFrame for anything but exactly one hello.
 */
export function decodeServerHello(frame: Uint8Array): ServerHello {
  return decodeFrame(frame, (items) => {
    const item = expectHello(items, 4);
    return {
      cluster: readText(item[1]),
      node: expectInt(item[2], 1, NODE_MAX),
      endpoints: decodeEndpoints(item[3]),
    };
  });
}

function encodeEndpoints(endpoints: readonly NodeEndpoint[]): readonly (readonly [node: number, endpoint: string])[] {
  return endpoints.map(({ node, endpoint }) => [node, endpoint]);
}

function decodeEndpoints(value: unknown): readonly NodeEndpoint[] {
  return expectList(value, NODE_MAX).map((each) => {
    const [node, endpoint] = expectTuple(each, 2);
    return { node: expectInt(node, 1, NODE_MAX), endpoint: readText(endpoint) };
  });
}

function decodeLeaders(value: unknown): readonly GroupLeader[] {
  return expectList(value, FRAME_LIMITS.leadersMax).map((each) => {
    const [group, node] = expectTuple(each, 2);
    return { group: expectInt(group, 1, GROUP_MAX), node: expectInt(node, 1, NODE_MAX) };
  });
}

/** Converts a client's frame to an item. */
function encodeClientItem(frame: ClientFrame): Item {
  switch (frame.kind) {
    case "call": {
      const tag = frame.isPatient === true ? ClientTag.patientCall : ClientTag.call;
      return [tag, frame.id, frame.session, frame.number, frame.releasedTo, frame.machine, frame.command];
    }
    case "read":
      return [
        ClientTag.read,
        frame.id,
        READ_LEVELS.indexOf(frame.level),
        frame.minRevision,
        frame.machine,
        frame.query,
      ];
    case "watch":
      return [ClientTag.watch, frame.id, frame.minRevision, frame.windowBytes, frame.machine, frame.request];
    case "snapshot":
      return [ClientTag.snapshot, frame.id, frame.slot, frame.position, frame.minRevision];
    case "more":
      return [ClientTag.more, frame.id, frame.bytes];
    case "cancel":
      return [ClientTag.cancel, frame.id];
    case "status":
      return [ClientTag.status, frame.id];
    case "activate":
      return [ClientTag.activate, frame.id, frame.force];
    case "members":
      return [ClientTag.members, frame.id, MEMBER_ACTIONS.indexOf(frame.action), frame.node, frame.force];
    case "node-request":
      return [ClientTag.nodeRequest, frame.id, frame.topic, frame.content];
    case "ping":
      return [ClientTag.ping, frame.id];
  }
}

/**
 * Encodes the frames that a client sends in one turn of the event loop, as one message.
 *
 * A route item says to which group the requests after it go, and whether the node may pass them on
 * to the leader. Before the first route item, the route is {@link DIRECT_ROUTE}, so a message
 * has none if all its requests have this route.
 */
export function encodeClientFrames(frames: readonly ClientFrame[]): Uint8Array {
  const items: Item[] = [];
  let route = DIRECT_ROUTE;
  let groupableCount = GROUPED_CALLS_MAX;
  for (let index = 0; index < frames.length;) {
    const frame = frames[index]!;
    if ("group" in frame && (frame.group !== route.group || frame.passOn !== route.passOn)) {
      items.push([ClientTag.route, frame.group, frame.passOn]);
      route = frame;
    }
    const count = countGroupable(frames, index, groupableCount);
    if (count < 2) {
      items.push(encodeClientItem(frame));
      index += 1;
    } else {
      items.push(encodeCalls(frames.slice(index, index + count) as CallFrame[]));
      index += count;
      groupableCount -= count;
    }
  }
  return encodeFrame(items);
}

/**
 * Decodes a message from a client. Commands and queries in it are not decoded.
 *
 * @throws BadFrame if any frame is invalid, even if all others are valid.
 */
export function decodeClientFrames(message: Uint8Array): readonly ClientFrame[] {
  if (message.length > UNCOUNTED_MESSAGE_BYTES_MAX) limitValues(message);
  return decodeFrame(message, decodeClientItems, decodePooledTuple);
}

function decodeClientItems(items: readonly Item[]): ClientFrame[] {
  const frames: ClientFrame[] = [];
  let route = DIRECT_ROUTE;
  let groupableCount = GROUPED_CALLS_MAX;
  for (const item of items) {
    if (item[0] === ClientTag.route) route = decodeRoute(item);
    else if (item[0] === ClientTag.calls) {
      const calls = decodeCalls(item, route, groupableCount);
      groupableCount -= calls.length;
      for (const call of calls) frames.push(call);
    } else frames.push(decodeClientItem(item, route));
  }
  return frames;
}

function decodeRoute(item: Item): Route {
  checkItemSize(item, 3);
  return { group: expectInt(item[1], 1, GROUP_MAX), passOn: checkBoolean(item[2]) };
}

function readId(item: Item): number {
  return expectInt(item[1], 1, Number.MAX_SAFE_INTEGER);
}

function decodeCall(item: Item, { group, passOn }: Route): CallFrame {
  checkItemSize(item, 7);
  const call: Writable<CallFrame> = {
    ...BLANK_CALL,
    id: readId(item),
    group,
    passOn,
    session: readNatural(item[2]),
    number: expectInt(item[3], 1, Number.MAX_SAFE_INTEGER),
    releasedTo: readNatural(item[4]),
    machine: readText(item[5]),
    command: expectBytes(item[6]),
  };
  if (item[0] === ClientTag.patientCall) call.isPatient = true;
  return call;
}

function decodeClientItem(item: Item, route: Route): ClientFrame {
  const { group, passOn } = route;
  switch (item[0]) {
    case ClientTag.call:
    case ClientTag.patientCall:
      return decodeCall(item, route);
    case ClientTag.read:
      checkItemSize(item, 6);
      return {
        kind: "read",
        id: readId(item),
        group,
        passOn,
        level: readWord(item[2], READ_LEVELS),
        minRevision: readNatural(item[3]),
        machine: readText(item[4]),
        query: expectBytes(item[5]),
      };
    case ClientTag.watch:
      checkItemSize(item, 6);
      return {
        kind: "watch",
        id: readId(item),
        group,
        passOn,
        minRevision: readNatural(item[2]),
        windowBytes: expectInt(item[3], 1, WINDOW_BYTES_MAX),
        machine: readText(item[4]),
        request: expectBytes(item[5]),
      };
    case ClientTag.snapshot:
      checkItemSize(item, 5);
      return {
        kind: "snapshot",
        id: readId(item),
        group,
        passOn,
        slot: readNatural(item[2]),
        position: readNatural(item[3]),
        minRevision: readNatural(item[4]),
      };
    case ClientTag.activate:
      checkItemSize(item, 3);
      return { kind: "activate", id: readId(item), group, passOn, force: checkBoolean(item[2]) };
    case ClientTag.members:
      checkItemSize(item, 5);
      return {
        kind: "members",
        id: readId(item),
        group,
        passOn,
        action: readWord(item[2], MEMBER_ACTIONS),
        node: expectInt(item[3], 1, NODE_MAX),
        force: checkBoolean(item[4]),
      };
    default:
      return decodeItemWithoutRoute(item);
  }
}

function decodeItemWithoutRoute(item: Item): ClientFrame {
  switch (item[0]) {
    case ClientTag.more:
      checkItemSize(item, 3);
      return { kind: "more", id: readId(item), bytes: expectInt(item[2], 1, WINDOW_BYTES_MAX) };
    case ClientTag.cancel:
      checkItemSize(item, 2);
      return { kind: "cancel", id: readId(item) };
    case ClientTag.status:
      checkItemSize(item, 2);
      return { kind: "status", id: readId(item) };
    case ClientTag.nodeRequest:
      checkItemSize(item, 4);
      return { kind: "node-request", id: readId(item), topic: readText(item[2]), content: expectBytes(item[3]) };
    case ClientTag.ping:
      checkItemSize(item, 2);
      return { kind: "ping", id: readId(item) };
    default:
      throw new BadFrame(`tag ${item[0]} is not known here`);
  }
}

/** Converts a replica's frame to an item. */
function encodeServerItem(frame: Exclude<ServerFrame, ErrorFrame>): Item {
  switch (frame.kind) {
    case "reply":
      return [ServerTag.reply, frame.id, frame.revision, frame.logTimeMs, frame.bytes];
    case "event":
      return [ServerTag.event, frame.id, frame.revision, frame.bytes];
    case "snapshot":
      return [ServerTag.snapshot, frame.id, frame.slot, frame.position, frame.bytesTotal, frame.checksum, frame.bytes];
    case "watch-ended":
      return [ServerTag.watchEnded, frame.id, fitMessage(frame.why)];
    case "status":
      return [ServerTag.status, frame.id, encodeStatus(frame.status)];
    case "pong":
      return [ServerTag.pong, frame.id];
    case "endpoints":
      return [ServerTag.endpoints, encodeEndpoints(frame.endpoints)];
    case "cluster":
      return [ServerTag.cluster, NO_REQUEST_ID, frame.clusterId];
    case "timeline":
      return [ServerTag.timeline, NO_REQUEST_ID, frame.clusterId, frame.number];
    case "leaders":
      return [ServerTag.leaders, NO_REQUEST_ID, frame.leaders.map(({ group, node }) => [group, node])];
  }
}

/** Encodes the frames that one client gets in one turn of the event loop, as one message. */
export function encodeServerFrames(frames: readonly ServerFrame[]): Uint8Array {
  const items: Item[] = [];
  for (const frame of frames) {
    if (frame.kind === "error") {
      items.push(...encodeErrorItems(frame));
      continue;
    }
    // A tag never changes its fields, so these are items of their own. A client skips those that it does not know.
    if (frame.kind === "leaders") items.push([ServerTag.features, NO_REQUEST_ID, NODE_FEATURES]);
    if (frame.kind === "leaders" && frame.sites !== undefined)
      items.push([ServerTag.sites, NO_REQUEST_ID, frame.sites.nodes, frame.sites.upToDate]);
    items.push(encodeServerItem(frame));
  }
  return encodeFrame(items);
}

/**
 * Decodes a message from a replica. Skips frames with unknown tags: a newer replica may send new
 * kinds of notifications.
 *
 * @throws BadFrame if any frame is invalid, even if all others are valid.
 */
export function decodeServerFrames(message: Uint8Array): readonly ServerFrame[] {
  return decodeFrame(message, (items) => decodeServerItems(items, decodeItemOrStatus));
}

/** Skips `status`, the only frame that needs a full CBOR decoder. */
export function decodeFramesWithoutStatus(message: Uint8Array): readonly ServerFrame[] {
  return decodeFrame(message, (items) => decodeServerItems(items, decodeServerItem));
}

function decodeServerItems(items: readonly Item[], decode: (item: Item) => ServerFrame | null): ServerFrame[] {
  const frames: ServerFrame[] = [];
  for (let index = 0; index < items.length; index++) {
    const item = items[index]!;
    const frame = item[0] === ServerTag.error ? decodeErrorItems(items, index) : decode(item);
    if (frame?.kind === "leaders" && items[index - 1]?.[0] === ServerTag.sites)
      frames.push({ ...frame, sites: decodeSites(items[index - 1]!) });
    else if (frame !== null) frames.push(frame);
  }
  return frames;
}

function decodeSites(item: Item): SitesReport {
  checkItemSize(item, 4);
  expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
  return {
    nodes: expectList(item[2], NODE_MAX).map((site) =>
      expectList(site, NODE_MAX).map((node) => expectInt(node, 1, NODE_MAX)),
    ),
    upToDate: expectList(item[3], FRAME_LIMITS.leadersMax).map((group) => expectInt(group, 1, GROUP_MAX)),
  };
}

function decodeItemOrStatus(item: Item): ServerFrame | null {
  if (item[0] !== ServerTag.status) return decodeServerItem(item);
  checkItemSize(item, 3);
  return { kind: "status", id: readId(item), status: decodeStatus(expectBytes(item[2])) };
}

/** Returns null for an unknown tag. */
function decodeServerItem(item: Item): ServerFrame | null {
  switch (item[0]) {
    case ServerTag.reply:
      checkItemSize(item, 5);
      return {
        kind: "reply",
        id: readId(item),
        revision: readNatural(item[2]),
        logTimeMs: readMilliseconds(item[3]),
        bytes: expectBytes(item[4]),
      };
    case ServerTag.event:
      checkItemSize(item, 4);
      return { kind: "event", id: readId(item), revision: readNatural(item[2]), bytes: expectBytes(item[3]) };
    case ServerTag.snapshot:
      checkItemSize(item, 7);
      return {
        kind: "snapshot",
        id: readId(item),
        slot: readNatural(item[2]),
        position: readNatural(item[3]),
        bytesTotal: readNatural(item[4]),
        checksum: expectInt(item[5], 0, 2 ** 32 - 1),
        bytes: expectBytes(item[6]),
      };
    case ServerTag.watchEnded:
      checkItemSize(item, 3);
      return { kind: "watch-ended", id: readId(item), why: readText(item[2], FRAME_LIMITS.messageLengthMax) };
    case ServerTag.pong:
      checkItemSize(item, 2);
      return { kind: "pong", id: readId(item) };
    default:
      return decodeNotification(item);
  }
}

/** Decodes an item that answers no request. Returns null for an unknown tag. */
function decodeNotification(item: Item): ServerFrame | null {
  switch (item[0]) {
    case ServerTag.endpoints:
      checkItemSize(item, 2);
      return { kind: "endpoints", endpoints: decodeEndpoints(item[1]) };
    case ServerTag.cluster:
      checkItemSize(item, 3);
      expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
      return { kind: "cluster", clusterId: readNatural(item[2]) };
    case ServerTag.timeline:
      checkItemSize(item, 4);
      expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
      return { kind: "timeline", clusterId: readNatural(item[2]), number: readNatural(item[3]) };
    case ServerTag.leaders:
      checkItemSize(item, 3);
      expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
      return { kind: "leaders", leaders: decodeLeaders(item[2]) };
    default:
      return null;
  }
}

/** The frames that make up nearly all traffic under load. */
export type CallOrReply = Extract<ClientFrame | ServerFrame, { kind: "call" | "reply" }>;

/**
 * Returns what encoding and decoding `frame` would, after the same checks of its fields.
 *
 * @throws TypeError if a field is invalid.
 */
export function copyFrame(frame: CallOrReply): CallOrReply {
  if (frame.kind === "reply")
    return decodeServerItem(withPayload(encodeServerItem(frame), new Uint8Array(frame.bytes))) as CallOrReply;
  const command = copyOf(plainBytes(frame.command), 0, frame.command.length);
  return decodeClientItem(withPayload(encodeClientItem(frame), command), frame) as CallOrReply;
}

/** Replaces the last field of a new item. Spreading a frame would cost more than the rest of its copy. */
function withPayload(item: Item, bytes: Uint8Array): Item {
  (item as unknown as unknown[])[item.length - 1] = bytes;
  return item;
}
