import {
  checkBoolean,
  checkInt,
  checkNumber,
  checkText,
  checkTuple,
  type Codec,
  type Conversion,
  listField,
  messageCodec,
  nameField,
  objectField,
} from "@quorate/base";
import { MACHINE_NAME_LENGTH_MAX, type SupportedMachine } from "@quorate/machine";
import { NODE_MAX } from "@quorate/paxos";
import type { GroupReport, NodeReport } from "../view.ts";
import { membershipField } from "./membership.ts";

const GROUPS_MAX = 100_000;
const MACHINES_MAX = 10_000;

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const nodeId = checkInt(1, NODE_MAX);
const machineName = checkText(MACHINE_NAME_LENGTH_MAX);
const version = checkTuple(machineName, natural);

const machineField: Conversion<SupportedMachine> = objectField({
  name: machineName,
  versionMin: natural,
  versionMax: natural,
});

const groupField: Conversion<GroupReport> = objectField<GroupReport>({
  group: checkInt(1, 2 ** 32 - 1),
  role: nameField({ leader: 1, follower: 2, "non-voter": 3, removed: 4, fetching: 5, stopped: 6 }),
  leadingMs: natural,
  membership: membershipField,
  membershipMs: natural,
  chosenTo: natural,
  versions: listField({ encode: (item) => item, decode: version }, MACHINES_MAX),
  bytes: natural,
  commandsPerSecond: checkNumber(0, Number.MAX_SAFE_INTEGER),
  arriving: checkTuple(natural, natural),
  canVote: checkBoolean,
});

/** Encodes the answer to the node request `report`. The request has no content, or that of `briefReportRequestCodec`. */
export const nodeReportCodec: Codec<NodeReport> = messageCodec(
  objectField<NodeReport>({
    node: nodeId,
    incarnation: natural,
    life: natural,
    upMs: natural,
    silences: listField(objectField({ node: nodeId, silentMs: natural }), NODE_MAX),
    diskFull: checkBoolean,
    hasLostPromises: checkBoolean,
    machines: listField(machineField, MACHINES_MAX),
    groups: listField(groupField, GROUPS_MAX),
  }),
);
