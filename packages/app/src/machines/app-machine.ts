import { cbor, type Codec, SizeExceeded } from "@quorate/base";
import { isRunRecordPiece, keyedBy, keyedCodecs, type RoomMessages, type RoomsDefinition } from "@quorate/keyed";
import { type ExtendedDefinition, rulesOf } from "@quorate/machine";
import { InLogLogic } from "../old-logs/in-log-logic.ts";
import { runRecordCodec, runRecordKinds } from "../run-records/run-record.ts";
import { type AppAnswer, type AppCall, type AppQuery, checkCall } from "./app-messages.ts";
import { EncodedResult } from "./apply-run-record.ts";
import { APP_MACHINE } from "./code-messages.ts";
import { type AppCommand, isRunRecord, type Stored } from "./deployed-rooms.ts";
import { RunRecordLogic } from "./run-record-logic.ts";
import { checkOnceRunRecord, isOnceRunRecord, ONCE_LOG_VERSION } from "./stored-results.ts";

export type AppMachineDefinition = RoomsDefinition<Stored, AppCall, unknown, AppQuery, AppAnswer>;

const VERSION = 1;
const NEEDS = { dates: true, datedQueries: true, effects: true, timedEffects: true } as const;

function appMessages(): RoomMessages<Stored, AppCommand, unknown, AppQuery> {
  return {
    takesRunRecordPieces: true,
    checkCommand(value) {
      if (value instanceof Uint8Array) return runRecordCodec.decode(value);
      return isOnceRunRecord(value) ? checkOnceRunRecord(value) : checkCall(value);
    },
    // `askRoom` checks it.
    checkQuery: (value) => value as AppQuery,
    codecs: { result: passingEncoded(cbor((value) => value)), event: cbor((value) => value as Stored) },
  };
}

/** What a client needs of `appMachine`. It lacks `create` and `restore`, so that a page does not load the machine. */
export function appProtocol(): Omit<AppMachineDefinition, "create" | "restore"> &
  Pick<ExtendedDefinition, "roomNeeds"> {
  const codecs = keyedCodecs(appMessages()) as AppMachineDefinition["codecs"];
  return { name: APP_MACHINE, version: VERSION, codecs, roomNeeds: NEEDS };
}

/** Has the rooms of all names, under keys such as `accounts/ann`. */
export function appMachine(): AppMachineDefinition {
  const rooms = keyedBy<Stored, AppCommand, unknown, AppQuery, AppAnswer>({
    name: APP_MACHINE,
    version: VERSION,
    versionMin: 1,
    hasUpgrade: false,
    endsSessionsOnMove: false,
    ...appMessages(),
    logVersionFor(command) {
      if (isRunRecord(command)) return runRecordKinds.versionOf(command, "log");
      return isOnceRunRecord(command) || command[3] !== undefined ? ONCE_LOG_VERSION : 1;
    },
    logicOf: (log) => (rulesOf(log.logVersion).leaderRunsCode ? new RunRecordLogic(log) : new InLogLogic(log)),
  });
  const extensions: Pick<ExtendedDefinition, "roomNeeds" | "needsNoSession"> = {
    roomNeeds: NEEDS,
    needsNoSession: ([key, command]: readonly [string, AppCommand]) =>
      key === "" ? isRunRecordPiece(command) : isRunRecord(command) && command.isFiring,
  };
  // Clients may send only calls.
  return { ...rooms, ...extensions } as AppMachineDefinition;
}

function passingEncoded({ encode, decode }: Codec<unknown>): Codec<unknown> {
  return {
    decode,
    encode(result, bytesMax) {
      if (!(result instanceof EncodedResult)) return encode(result, bytesMax);
      if (result.bytes === null) throw new SizeExceeded(bytesMax ?? 0);
      return result.bytes;
    },
  };
}
