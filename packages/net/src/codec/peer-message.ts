import {
  checkBoolean,
  checkInt,
  checkList,
  checkNumber,
  checkTuple,
  type Conversion,
  expectBytes,
  listField,
  objectField,
  optionalField,
  unionField,
} from "@quorate/base";
import { type Announcement, type LeadershipNotice, type PeerMessage, type Ruling, RULING_STATES } from "@quorate/log";
import { type ReleaseVersion, type ReviewedCommand, STOP_CAUSES, type Suspect } from "@quorate/machine";
import { type Entry, NODE_MAX, SLOT_MAX } from "@quorate/paxos";
import { encodeAnnouncement, decodeAnnouncement } from "./announcement.ts";
import {
  BadFrame,
  fitMessage,
  FRAME_LIMITS,
  type Item,
  readMilliseconds,
  readNatural,
  checkItemSize,
  readText,
  readWord,
  GROUP_MAX,
} from "./check.ts";
import { ENTRY_KINDS, FORMING_STATES, PeerTag } from "./tags.ts";

/** Largest number that identifies a node's disk (incarnation) or a node's process (life). */
export const IDENTITY_MAX: number = 2 ** 48 - 1;
const CHECKSUM_MAX = 2 ** 32 - 1;

/** Converts a word to its index in `words`. */
function wordField<const T extends readonly string[]>(words: T): Conversion<T[number]> {
  return { encode: (value) => words.indexOf(value), decode: (value) => readWord(value, words) };
}

const checkNode = checkInt(1, NODE_MAX);
const checkIdentity = checkInt(0, IDENTITY_MAX);
const entryField = objectField<Entry>({
  slot: checkInt(1, SLOT_MAX),
  ballot: readNatural,
  origin: readNatural,
  anchored: checkBoolean,
  kind: wordField(ENTRY_KINDS),
  bytes: expectBytes,
});
const entryListField = listField(entryField, FRAME_LIMITS.entriesMax);

/** The votes in a promise, in ascending order of slots. */
const votesField: Conversion<readonly Entry[]> = {
  encode: entryListField.encode,
  decode: (value) => {
    const entries = entryListField.decode(value);
    for (let index = 1; index < entries.length; index++) {
      if (entries[index]!.slot <= entries[index - 1]!.slot) throw new BadFrame("the entries are not in slot order");
    }
    return entries;
  },
};

/** One or more entries with consecutive slots. */
const consecutiveEntriesField: Conversion<readonly Entry[]> = {
  encode: entryListField.encode,
  decode: (value) => {
    const entries = entryListField.decode(value);
    if (entries.length === 0) throw new BadFrame("the message has no log entry");
    for (let index = 1; index < entries.length; index++) {
      if (entries[index]!.slot !== entries[index - 1]!.slot + 1) {
        throw new BadFrame("the slots of the entries are not consecutive");
      }
    }
    return entries;
  },
};

const checkSlots = checkList(readNatural, FRAME_LIMITS.entriesMax);
function checkAscendingSlots(value: unknown): readonly number[] {
  const all = checkSlots(value);
  for (let index = 1; index < all.length; index++) {
    if (all[index]! <= all[index - 1]!) throw new BadFrame("the slots are not in ascending order");
  }
  return all;
}

const membersField = listField(
  objectField<{ node: number; incarnation: number }>({ node: checkNode, incarnation: checkIdentity }),
  NODE_MAX,
);

/** The statements of a node about which groups it leads. They are part of its heartbeats. */
const noticesField = listField(
  objectField<LeadershipNotice>({
    group: checkInt(1, GROUP_MAX),
    ballot: readNatural,
    openedTo: readNatural,
    logOffsetMs: checkNumber(-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
    membersSlot: readNatural,
  }),
  FRAME_LIMITS.entriesMax,
);

const checkChecksum = checkInt(0, CHECKSUM_MAX);
/** A text that may contain a user's data. */
const wordsField: Conversion<string> = {
  encode: fitMessage,
  decode: (value) => readText(value, FRAME_LIMITS.messageLengthMax),
};

const rulingsField = listField(
  objectField<Ruling>({
    slot: readNatural,
    index: readNatural,
    origin: readNatural,
    state: wordField(RULING_STATES),
    what: wordsField,
  }),
  FRAME_LIMITS.entriesMax,
);

const suspectsField = listField(
  objectField<Suspect>({ machine: readText, cause: wordField(STOP_CAUSES), revisionFrom: readNatural }),
  FRAME_LIMITS.entriesMax,
);

/** A batch may carry any number of commands within transactions, so only the size of the frame limits these lists. */
const reviewedField = listField(objectField<ReviewedCommand>({ machine: readText, command: expectBytes }), Infinity);
const checkIndexes = checkList(readNatural, Infinity);

const releaseField = listField(
  objectField<ReleaseVersion>({ name: readText, versionMax: readNatural }),
  FRAME_LIMITS.entriesMax,
);

const keyDigestsField = listField<readonly [string, number]>(
  { encode: ([key, digest]) => [fitMessage(key), digest], decode: checkTuple(wordsField.decode, checkChecksum) },
  FRAME_LIMITS.entriesMax,
);

const idleTimesField = listField(
  objectField<Extract<PeerMessage, { kind: "idle-times" }>["times"][number]>({
    group: checkInt(1, GROUP_MAX),
    revision: readNatural,
    batchMs: readMilliseconds,
    reachedMs: readMilliseconds,
  }),
  FRAME_LIMITS.entriesMax,
);

const tupleMessageConversion = unionField<Exclude<PeerMessage, Announcement>>({
  "pre-vote": [PeerTag.preVote, { ballot: readNatural, chosenTo: readNatural }],
  "pre-vote-answer": [
    PeerTag.preVoteAnswer,
    { ballot: readNatural, granted: checkBoolean, promised: readNatural, chosenTo: readNatural },
  ],
  prepare: [PeerTag.prepare, { ballot: readNatural, slotFrom: readNatural, chosenTo: readNatural }],
  promise: [
    PeerTag.promise,
    {
      ballot: readNatural,
      slotFrom: readNatural,
      slotTo: readNatural,
      chosenTo: readNatural,
      votes: votesField,
      faulty: checkAscendingSlots,
    },
  ],
  reject: [PeerTag.reject, { ballot: readNatural, promised: readNatural }],
  accept: [
    PeerTag.accept,
    {
      ballot: readNatural,
      startSlot: readNatural,
      entries: consecutiveEntriesField,
      ackFrom: readNatural,
      ackTo: readNatural,
    },
  ],
  accepted: [PeerTag.accepted, { ballot: readNatural, acceptedTo: readNatural, chosenTo: readNatural }],
  heartbeat: [
    PeerTag.heartbeat,
    {
      ballot: readNatural,
      round: readNatural,
      startSlot: readNatural,
      ackFrom: readNatural,
      ackTo: readNatural,
      chosenTo: readNatural,
    },
  ],
  "heartbeat-answer": [
    PeerTag.heartbeatAnswer,
    {
      ballot: readNatural,
      life: checkIdentity,
      round: readNatural,
      acceptedTo: readNatural,
      chosenTo: readNatural,
      grantedMs: readMilliseconds,
    },
  ],
  fetch: [PeerTag.fetch, { slotFrom: readNatural }],
  learn: [PeerTag.learn, { entries: consecutiveEntriesField, floors: checkSlots, chosenTo: readNatural }],
  "read-request": [PeerTag.readRequest, { token: readNatural }],
  "read-bound": [PeerTag.readBound, { life: checkIdentity, token: readNatural, bound: checkInt(-1, SLOT_MAX) }],
  resign: [PeerTag.resign, { ballot: readNatural, successor: checkInt(0, NODE_MAX) }],
  "snapshot-chunk": [
    PeerTag.snapshotChunk,
    {
      slot: readNatural,
      position: readNatural,
      bytesTotal: readNatural,
      checksum: checkInt(0, CHECKSUM_MAX),
      bytes: expectBytes,
    },
  ],
  "snapshot-wanted": [PeerTag.snapshotWanted, { slot: readNatural, position: readNatural }],
  digest: [PeerTag.digest, { slot: readNatural, digest: checkInt(-(2 ** 31), CHECKSUM_MAX), revision: readNatural }],
  progress: [
    PeerTag.progress,
    {
      wantsAnswer: checkBoolean,
      appliedTo: readNatural,
      ranFrom: readNatural,
      failedIndex: readNatural,
      divergedAt: readNatural,
      agreedTo: readNatural,
      rulings: rulingsField,
    },
  ],
  audit: [
    PeerTag.audit,
    {
      slot: readNatural,
      digests: checkList(checkTuple(checkChecksum, checkChecksum), FRAME_LIMITS.entriesMax),
      wantsAnswer: checkBoolean,
      isInDoubt: checkBoolean,
    },
  ],
  standing: [PeerTag.standing, { round: readNatural, claim: readNatural, suspects: suspectsField }],
  "details-wanted": [PeerTag.detailsWanted, { slot: readNatural, machine: readText, from: readNatural }],
  details: [PeerTag.details, { slot: readNatural, machine: readText, from: readNatural, digests: keyDigestsField }],
  "bytes-wanted": [PeerTag.bytesWanted, { slot: readNatural, position: readNatural, bytesMax: readNatural }],
  "lent-bytes": [
    PeerTag.lentBytes,
    { slot: readNatural, position: readNatural, bytesTotal: readNatural, bytes: expectBytes },
  ],
  "opinion-wanted": [
    PeerTag.opinionWanted,
    {
      ballot: readNatural,
      number: readNatural,
      logTimeMs: readMilliseconds,
      dateMs: readMilliseconds,
      commands: reviewedField,
    },
  ],
  opinion: [
    PeerTag.opinion,
    { ballot: readNatural, number: readNatural, release: releaseField, rejected: checkIndexes },
  ],
  forming: [
    PeerTag.forming,
    { cluster: readText, state: wordField(FORMING_STATES), incarnation: checkIdentity, members: membersField },
  ],
  relay: [
    PeerTag.relay,
    { to: checkIdentity, from: checkInt(1, IDENTITY_MAX), number: readNatural, bytes: expectBytes },
  ],
  "old-copy": [PeerTag.oldCopy, { incarnation: checkIdentity, life: checkIdentity, unit: readNatural }],
  "idle-times": [PeerTag.idleTimes, { times: idleTimesField }],
  "node-heartbeat": [
    PeerTag.nodeHeartbeat,
    {
      clockMs: readMilliseconds,
      base: readNatural,
      version: readNatural,
      claims: noticesField,
      heardLife: checkIdentity,
      heardVersion: readNatural,
      allowsRare: optionalField(checkBoolean),
      isCalm: optionalField(checkBoolean),
    },
  ],
});

/** Throws `BadFrame` if the fields of a message contradict each other. */
function checkConsistency(message: PeerMessage): void {
  if (message.kind === "accept") {
    const { ballot } = message;
    const other = message.entries.find((each) => each.ballot !== ballot);
    if (other !== undefined) throw new BadFrame(`an accept of ballot ${ballot} has a vote of ballot ${other.ballot}`);
  } else if (message.kind === "learn") {
    const changeCount = message.entries.filter(({ kind }) => kind === "members").length;
    const floorCount = message.floors.length;
    if (floorCount !== changeCount) throw new BadFrame(`${floorCount} floors for ${changeCount} membership changes`);
  } else if (message.kind === "snapshot-chunk") {
    if (message.position + message.bytes.length > message.bytesTotal) {
      throw new BadFrame("a chunk continues beyond the end of its snapshot");
    }
  }
}

/** Converts a message between peers to an item of a frame. */
export const peerMessageConversion: { encode(message: PeerMessage): unknown; decode(item: Item): PeerMessage } = {
  encode: (message) =>
    message.kind === "announcement"
      ? [PeerTag.announcement, encodeAnnouncement(message)]
      : tupleMessageConversion.encode(message),
  decode(item) {
    if (item[0] === PeerTag.announcement) {
      checkItemSize(item, 2);
      return decodeAnnouncement(item[1]);
    }
    const message = tupleMessageConversion.decode(item);
    checkConsistency(message);
    return message;
  },
};
