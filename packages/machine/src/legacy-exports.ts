/** Names that earlier releases have exported. They stay, so that programs keep working. */
import { argument } from "@quorate/base";

export {
  /** @deprecated Internal. */
  type ArgumentRule,
  /** @deprecated Internal. */
  type Signature,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  type Batch,
  /** @deprecated Internal. */
  type BatchCommand,
  /** @deprecated Internal. */
  decodeBatch,
  /** @deprecated Internal. */
  encodeBatch,
  /** @deprecated Internal. */
  MACHINE_ADDRESS_LENGTH_MAX,
  /** @deprecated Internal. */
  peekBatchLogTimeMs,
} from "./contract/batch.ts";
export {
  /** @deprecated Internal. */
  expectBytes,
  /** @deprecated Internal. */
  expectInt,
  /** @deprecated Internal. */
  expectList,
  /** @deprecated Internal. */
  expectNumber,
  /** @deprecated Internal. */
  expectText,
  /** @deprecated Internal. */
  expectTuple,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  createAfter,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  crc32c,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  describeThrown,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  nameRequest,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  KEY_LENGTH_MAX,
  /** @deprecated Internal. */
  KEY_LIST_MAX,
} from "./rooms/keyed/definition.ts";
export {
  /** @deprecated Internal. */
  CLOCK_LAG_MS_MAX,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  IdMap,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  LogTimeStamper,
  /** @deprecated Internal. */
  nextLogTimeMs,
} from "./contract/log-time.ts";
export {
  /** @deprecated Internal. */
  type Conversion,
  /** @deprecated Internal. */
  type Field,
  /** @deprecated Internal. */
  type Fields,
  /** @deprecated Internal. */
  type Kinds,
  /** @deprecated Internal. */
  listField,
  /** @deprecated Internal. */
  messageCodec,
  /** @deprecated Internal. */
  nameField,
  /** @deprecated Internal. */
  objectField,
  /** @deprecated Internal. */
  type MemberOfKind,
  /** @deprecated Internal. */
  unionField,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  nameNodes,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  forwardAbort,
  /** @deprecated Internal. */
  onAbort,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  type OwnedPositions,
  /** @deprecated Internal. */
  RANGES_MACHINE,
} from "./system/transactions/ranges-machine.ts";
export {
  /** @deprecated Internal. */
  rangesMachine,
  /** @deprecated Internal. */
  type RangesShape,
} from "./system/legacy/ranges-machine.ts";
export {
  /** @deprecated Internal. */
  raiseRevision,
} from "./compose/raise-revision.ts";
export {
  /** @deprecated Internal. */
  LocalLease,
  /** @deprecated Internal. */
  localLeaseMs,
  /** @deprecated Internal. */
  DRIFT_DEFAULT,
} from "./session/local-lease.ts";
export {
  /** @deprecated Internal. */
  SESSION_MACHINE,
} from "./session/command.ts";
export {
  /** @deprecated Internal. */
  type ListedSession,
  /** @deprecated Internal. */
  SESSION_LIST_MAX,
  /** @deprecated Internal. */
  sessionListQuery,
} from "./session/query.ts";
export {
  /** @deprecated Internal. */
  settlementError,
} from "./contract/settlement-error.ts";
export {
  /** @deprecated Internal. */
  DueKeys,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  compareKeys,
  /** @deprecated Internal. */
  createSortedMap,
  /** @deprecated Internal. */
  type SortedMap,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  decodeTuple,
  /** @deprecated Internal. */
  encodeTuple,
  /** @deprecated Internal. */
  tupleCodec,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  MACHINE_NAME_LENGTH_MAX,
  /** @deprecated Internal. */
  machineNameOf,
} from "./contract/versions.ts";
export {
  /** @deprecated Internal. */
  xxh32,
} from "@quorate/base";

// Names of the first release.
export {
  /** @deprecated Internal. */
  VALUE_DEPTH_MAX as CBOR_DEPTH_MAX,
} from "@quorate/base";
export {
  /** @deprecated Use `OpenResult`. */
  type OpenResult as Opened,
  /** @deprecated Use `RenewResult`. */
  type RenewResult as Renewed,
} from "./session/command.ts";
export {
  /** @deprecated Use `MachineContext`. */
  type MachineContext as Neighbours,
} from "./contract/state-machine.ts";
export {
  /** @deprecated Internal. */
  CLOCK_LAG_MS_MAX as APART_MS_MAX,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  argument,
};
