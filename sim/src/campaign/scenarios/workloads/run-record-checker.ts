import { APP_MACHINE, CODE_MACHINE, findCode, runRecordCodec } from "@quorate/app";
import { decodeCbor, type RequestId } from "@quorate/base";
import { type Composite, machineNameOf, machinesOf, type Settlement } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { commandsOf } from "../../../world/state/value.ts";
import type { ScenarioRun } from "../scenario.ts";

/**
 * Checks the deploy and the date of the run records of single calls and timers, which no client can see (deploy rule 13).
 */
export class RunRecordChecker extends IgnoringObserver {
  readonly #run: ScenarioRun;
  /** For each command of the present step: whether it has taken effect there. */
  #areApplied: boolean[] = [];

  constructor(run: ScenarioRun) {
    super();
    this.#run = run;
  }

  override settled(_node: number, _request: RequestId, { error, revision }: Settlement, revisionBefore: number): void {
    this.#areApplied.push(error === "" && revision > revisionBefore);
  }

  override applied(_node: number, entry: Entry, tookEffect: boolean, composite: Composite, group: number): void {
    const areApplied = this.#areApplied.splice(0);
    if (!tookEffect || entry.kind !== "batch") return;
    const commands = commandsOf(entry.bytes);
    // Only the deploy at the end of the batch is known.
    const lastDeploy = commands.findLastIndex(({ machine }) => machineNameOf(machine) === CODE_MACHINE);
    for (const [index, { machine, command }] of commands.entries()) {
      if (index < lastDeploy || areApplied[index] !== true || machineNameOf(machine) !== APP_MACHINE) continue;
      const [key, bytes] = decodeCbor(command) as readonly [string, unknown];
      const record = bytes instanceof Uint8Array ? runRecordCodec.decode(bytes) : null;
      if (record?.kind !== "outcome") continue;
      const log = machinesOf(composite);
      const [deploy, dateMs] = [findCode(log)!.id, log.date?.nowMs ?? 0];
      if (record.deploy === deploy && record.dateMs <= dateMs) continue;
      const what = `a run record for ${key} of deploy ${record.deploy} and date ${record.dateMs}`;
      this.#run.fail(
        "U10",
        `slot ${entry.slot} of group ${group}, at deploy ${deploy} and date ${dateMs}, has applied ${what}`,
      );
    }
  }
}
