/** Takes the state of one reducer out of the image of a log, without knowing the other machines. */
import { concatenate, describeThrown, QuorateError } from "@quorate/base";
import type { ExtendedDefinition } from "../contract/extensions.ts";
import { CallFailure } from "../contract/machine-calls.ts";
import { readWholeImage } from "../contract/record-image.ts";
import { decodeReducerImage } from "../reducer/reducer-image.ts";
import { SESSION_MACHINE } from "../session/command.ts";
import { SESSION_LIMITS } from "../session/limits.ts";
import { SessionTable } from "../session/table.ts";
import { ActiveMachines } from "../step/active-machines.ts";
import { composeSettings } from "../step/compose-options.ts";
import { Step } from "../step/step.ts";
import { activate } from "./activations.ts";
import { splitRecords } from "./change-state.ts";
import { machinesInHeadRecord, outlineRecords, positionInHeadRecord } from "./composite-image.ts";

const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * @param definition - if given, the state is upgraded to its version.
 * @returns the revision of the image, and the version of the state.
 */
export function readReducerInImage(
  chunks: readonly Uint8Array[],
  machine: string,
  definition: ExtendedDefinition | null,
): { readonly version: number; readonly revision: number; readonly state: unknown } {
  const records = splitRecords(chunks);
  const place = outlineRecords(records).places.get(machine);
  if (place === undefined) {
    const message = `the backup has no machine "${machine}", or it is keyed. For rooms, restore the backup, and use: quorate room export`;
    throw new QuorateError("UNKNOWN_MACHINE", message, { outcome: "not-applied", detail: { machine } });
  }
  const head = records[0]!;
  const saved = concatenate(records.slice(place.from, place.end));
  const image = definition === null ? saved : upgradeImage(head, saved, definition);
  const version = definition?.version ?? new Map(machinesInHeadRecord(head)).get(machine)!;
  try {
    return { version, revision: positionInHeadRecord(head).revision, state: decodeReducerImage(image).state };
  } catch (cause) {
    const message = `the state of machine "${machine}" in the backup is not that of a reducer. Only a machine from fromReducer that is not keyed can be exported`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine }, cause });
  }
}

/** Runs the activations of a replica under the rules of the saved log, but no clock step. */
function upgradeImage(head: Uint8Array, image: Uint8Array, definition: ExtendedDefinition): Uint8Array {
  const { name: machine, version } = definition;
  const saved = new Map(machinesInHeadRecord(head));
  const savedVersion = saved.get(machine)!;
  const { versionMin = version } = definition;
  if (savedVersion < versionMin || savedVersion > version) {
    const message = `the backup has version ${savedVersion} of machine "${machine}", but its definition supports only ${versionMin} to ${version}. Check its "versionMin" and "version"`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
  }
  const machines = new ActiveMachines([definition], new SessionTable(SESSION_LIMITS));
  const position = { ...positionInHeadRecord(head), auditedChanges: 0, commandRevision: 0 };
  const step = new Step(position, machines, composeSettings({}));
  machines.position = position;
  try {
    activate(step, { machine: SESSION_MACHINE, version: saved.get(SESSION_MACHINE) ?? 1, image: EMPTY });
    activate(step, { machine, version: savedVersion, image });
    activate(step, { machine, version, image: EMPTY });
  } catch (error) {
    if (!(error instanceof CallFailure)) throw error;
    const message = `the upgrade of machine "${machine}" to version ${machines.get(machine).version} threw, and would halt the cluster: ${describeThrown(error.cause)}`;
    throw new QuorateError("UPGRADE_FAILED", message, {
      outcome: "not-applied",
      detail: { machine },
      cause: error.cause,
    });
  } finally {
    step.calls.end();
  }
  return readWholeImage(machines.get(machine).machine.image());
}
