import { encodeTuple, encodeTupleInParts, expectInt, type TupleParts } from "@quorate/base";
import type { PeerMessage } from "@quorate/log";
import { NODE_MAX, type Sender } from "@quorate/paxos";
import {
  BadFrame,
  encodeFrameHead,
  GROUP_MAX,
  type Item,
  readNatural,
  decodeFrame,
  checkItemSize,
  readText,
} from "./check.ts";
import { IDENTITY_MAX, peerMessageConversion } from "./peer-message.ts";
import { PeerTag } from "./tags.ts";

/** A message from a peer, with its sender and its group. */
export interface ReceivedMessage {
  readonly from: Sender;
  readonly group: number;
  readonly message: PeerMessage;
}

/**
 * The first item that a node sends on a new connection to a peer: its identity and its credential.
 */
export interface PeerHello {
  readonly cluster: string;
  readonly node: number;
  /**
   * Identifies the disk of the node: after a disk was replaced, the incarnation is different. 0 if
   * not known yet.
   */
  readonly incarnation: number;
  /** The secret that all nodes of the cluster share; empty if none is used. */
  readonly credential: string;
}

const KNOWN_TAGS: ReadonlySet<number> = new Set(Object.values(PeerTag));

/** The bytes of an item. One with large byte strings has parts, so that these are copied only into its frame. */
export type EncodedItem = Uint8Array | TupleParts;

/**
 * Encodes a message as an item of a frame. The same item can be sent to several peers. In each
 * frame, an item from {@link encodeSender} must come before it. The bytes in the message must not change until
 * the item is joined.
 */
export function encodePeerMessage(message: PeerMessage): EncodedItem {
  return encodeTupleInParts(peerMessageConversion.encode(message));
}

/** Encodes the item that names the sender and the group of the messages after it in the frame. */
export function encodeSender(group: number, sender: Sender): Uint8Array {
  const { node, incarnation, life, unit, unitAtStart } = sender;
  return encodeTuple([PeerTag.sender, group, node, incarnation, life, unit, unitAtStart]);
}

/**
 * Encodes the first frame that a node sends to a peer on a new connection.
 *
 * @param greeting - encoded items to send right after the hello, in the same frame.
 */
export function encodePeerHello(hello: PeerHello, greeting: readonly EncodedItem[] = []): Uint8Array {
  const item = encodeTuple([PeerTag.hello, hello.cluster, hello.node, hello.incarnation, hello.credential]);
  return joinItems([item, ...greeting]);
}

/**
 * Decodes the hello at the start of the first frame. The frame may also contain messages. To decode
 * them after checking the hello, pass the same frame to {@link decodePeerFrame}.
 *
 * @throws BadFrame for a frame that does not begin with a hello.
 */
export function decodePeerHello(frame: Uint8Array): PeerHello {
  return decodeFrame(frame, ([item]) => {
    if (item === undefined || item[0] !== PeerTag.hello) throw new BadFrame("the first frame begins with a hello");
    checkItemSize(item, 5);
    return {
      cluster: readText(item[1]),
      node: expectInt(item[2], 1, NODE_MAX),
      incarnation: expectInt(item[3], 0, IDENTITY_MAX),
      credential: readText(item[4]),
    };
  });
}

/** Joins encoded items into one frame. */
export function joinItems(items: readonly EncodedItem[]): Uint8Array {
  const head = encodeFrameHead(items.length);
  let length = head.length;
  for (const item of items) length += item.length;
  const frame = new Uint8Array(length);
  frame.set(head, 0);
  let position = head.length;
  for (const item of items) {
    if (item instanceof Uint8Array) frame.set(item, position);
    else item.copyTo(frame, position);
    position += item.length;
  }
  return frame;
}

/**
 * Decodes all messages of a frame, in order. Skips kinds of messages that only a newer program
 * knows, as if they had been lost: the protocol tolerates lost messages.
 *
 * @param node - the peer that sent the frame. If the frame names another sender, it is invalid.
 * With 0, any sender is allowed.
 * @throws BadFrame if any item is invalid, even if all others are valid.
 */
export function decodePeerFrame(frame: Uint8Array, node: number): readonly ReceivedMessage[] {
  return decodeFrame(frame, (items) => decodeMessages(items, node));
}

function decodeMessages(items: readonly Item[], node: number): readonly ReceivedMessage[] {
  const messages: ReceivedMessage[] = [];
  let from: Sender | null = null;
  let group = 0;
  for (const item of items) {
    if (item[0] === PeerTag.sender) {
      checkItemSize(item, 7);
      group = expectInt(item[1], 0, GROUP_MAX);
      from = {
        node: expectInt(item[2], 1, NODE_MAX),
        incarnation: expectInt(item[3], 0, IDENTITY_MAX),
        life: expectInt(item[4], 0, IDENTITY_MAX),
        unit: readNatural(item[5]),
        unitAtStart: readNatural(item[6]),
      };
      if (node !== 0 && from.node !== node) throw new BadFrame(`node ${node} speaks for node ${from.node}`);
    } else {
      if (!KNOWN_TAGS.has(item[0]) || item[0] === PeerTag.hello) continue;
      if (from === null) throw new BadFrame("a message before its sender");
      messages.push({ from, group, message: peerMessageConversion.decode(item) });
    }
  }
  return messages;
}
