import { ignoreRejection } from "@quorate/base";
import type { Activation } from "../contract/batch.ts";
import { runRestore } from "../contract/restore-faults.ts";
import type { Shape, StateMachine } from "../contract/state-machine.ts";
import { traceWork } from "../contract/traced-work.ts";
import type { ActiveMachine, ActiveMachines } from "../step/active-machines.ts";

const CHUNK_BYTES = 64 << 10;

/** See `Composite.tryUpgrade`. The calls are those that `activate` would make. */
export function tryUpgrade(machines: ActiveMachines, { machine: name, version, image }: Activation): void {
  const active = machines.find(name);
  // A keyed machine converts its rooms later, and tries its initial state in `upgradeInput`.
  if (active?.machine.upgrade === undefined || active.definition.positions !== undefined) return;
  const { revision, logTimeMs } = machines.position;
  traceWork(machines.tracer, name, "upgrade", () => {
    const copy = active.machine.copyForTrial?.() ?? restoreCopy(machines, active);
    for (let next = active.version + 1; next <= version; next++) {
      const at = { revision: revision + next - active.version, logTimeMs, session: 0, version: next };
      const hasInput = next === version && image.length > 0 && machines.rules.upgradesGetInput;
      ignoreRejection(copy.upgrade?.(at, hasInput ? image.slice() : undefined));
    }
  });
}

function restoreCopy(machines: ActiveMachines, { definition, machine, version }: ActiveMachine): StateMachine<Shape> {
  const image = machine.image();
  try {
    return runRestore(definition.name, () => {
      const restore = definition.restore(machines, version);
      for (let chunk = image.next(CHUNK_BYTES); chunk !== null; chunk = image.next(CHUNK_BYTES)) restore.push(chunk);
      return restore.end();
    });
  } finally {
    image.release();
  }
}
