/** What deployed rooms do alike under all versions of the log: they follow the deploy, and answer reads. */
import { encodeCbor, Knob, STORED_WORDS } from "@quorate/base";
import type { DeployedCode } from "@quorate/keyed";
import {
  CallRoom,
  expand,
  refusalTextOf,
  findUnreadiness,
  notReady,
  notReadyError,
  SEALED_STATES,
  type Soon,
} from "@quorate/machine";
import { type RunRecord, type StampedRoom, type UploadedRunRecord, withoutStamp } from "../run-records/run-record.ts";
import type { AppCode } from "../runtime/contract.ts";
import { type AppAnswer, type AppCall, type AppQuery, checkQuery } from "./app-messages.ts";
import { type AppLog, codeOf, findCode } from "./code-machine.ts";
import { APP_MACHINE } from "./code-messages.ts";
import { type OnceRunRecord, sideRowsOf } from "./stored-results.ts";

/** Null is a room that is not stored. */
export type Stored = StampedRoom | null;
export type AppCommand = AppCall | RunRecord | UploadedRunRecord | OnceRunRecord;

export const ROOM_NEEDS: { name: string; dates: true; effects: true } = {
  name: APP_MACHINE,
  dates: true,
  effects: true,
};

/** A timer that throws must not be lost, because the next deploy may correct it. */
export const TIMER_RETRY_MS: Knob = new Knob("app.timerRetryMs", 60_000);

const PRESENT = encodeCbor({ shown: undefined });

export function isRunRecord(command: AppCommand): command is RunRecord | UploadedRunRecord {
  return "kind" in command;
}

export function deployedCode(log: AppLog): DeployedCode<Stored> {
  return {
    id: () => codeOf(log).id,
    require(id) {
      if (codeOf(log).id < id) notReady(STORED_WORDS["deploy-behind"]);
    },
    noteTimer: (dateMs) => findCode(log)?.node?.onTimer(log.group!, dateMs),
    sideRowsOf,
    toExport: withoutStamp,
  };
}

export function askRoom(log: AppLog, stored: Stored, given: AppQuery, key: string): Soon<AppAnswer> {
  const [query, code] = [checkQuery(given), findCode(log)];
  if (code === undefined || code.id === 0 || code.node === null) return askHere(log, stored, query, key);
  if (query === null && code.fits(stored, key)) return { value: expand(stored!.state) };
  return code.read(stored, key, query?.[0] ?? "read", encodeCbor(query)).map(answerOf);
}

export function presentRoom(log: AppLog, stored: Stored, key: string): Soon<unknown> {
  const code = findCode(log);
  if (code === undefined || code.id === 0 || code.node === null)
    return readHere(log, (app) => app.present(expand(stored), key));
  return code.fits(stored, key) ? expand(stored!.state) : code.read(stored, key, "read", PRESENT);
}

/** Answers without a runner, as in a tool that reads the folder of a node. */
function askHere(log: AppLog, stored: Stored, query: AppQuery, key: string): AppAnswer {
  const room = new CallRoom(ROOM_NEEDS, log).begin(key, false);
  const loan = SEALED_STATES.lend(expand(stored), "small");
  const answer = answerOf(() => readHere(log, (app) => app.query(loan.state, query?.[0] ?? null, query?.[1], room)));
  return loan.check("query", answer);
}

function answerOf(take: () => unknown): AppAnswer {
  try {
    return { value: take() };
  } catch (error) {
    const refusal = refusalTextOf(error);
    if (refusal === null) throw error;
    return { refusal };
  }
}

/** Runs code outside of a step, where only a `QuorateError` is no fault of the machine. */
function readHere<T>(log: AppLog, work: (app: AppCode) => T): T {
  try {
    return codeOf(log).run(work);
  } catch (error) {
    const lack = findUnreadiness(error);
    throw lack === null ? error : notReadyError(lack);
  }
}
