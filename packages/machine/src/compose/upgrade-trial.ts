import { ignoreRejection } from "@quorate/base";
import type { Activation } from "../contract/batch.ts";
import type { Shape, StateMachine } from "../contract/state-machine.ts";
import { traceWork } from "../contract/traced-work.ts";
import type { ActiveMachine, ActiveMachines } from "../step/active-machines.ts";
import { createFaultReportingImage } from "./composite-image.ts";

const CHUNK_BYTES = 64 << 10;
/** A copy is made within one turn of the node, and doubles the memory of its machine. */
const COPY_BYTES_MAX = 32 << 20;

/** See `Composite.tryUpgrade`. The calls are those that `activate` would make. */
export function tryUpgrade(machines: ActiveMachines, { machine: name, version, image }: Activation): void {
  const active = machines.find(name);
  // A keyed machine converts its rooms later, and tries its initial state in `upgradeInput`.
  if (active?.machine.upgrade === undefined || active.definition.positions !== undefined) return;
  const { revision, logTimeMs } = machines.position;
  traceWork(machines.tracer, name, "upgrade", () => {
    const copy = active.machine.copyForTrial?.() ?? restoreCopy(machines, active);
    if (copy === null) return;
    for (let next = active.version + 1; next <= version; next++) {
      const at = { revision: revision + next - active.version, logTimeMs, session: 0, version: next };
      const hasInput = next === version && image.length > 0 && machines.rules.upgradesGetInput;
      ignoreRejection(copy.upgrade?.(at, hasInput ? image.slice() : undefined));
    }
  });
}

/** Returns null if the state is too large, or cannot be copied. The upgrade may be the one that repairs it. */
function restoreCopy(machines: ActiveMachines, active: ActiveMachine): StateMachine<Shape> | null {
  const { definition, version } = active;
  // The next audit or checkpoint reports an image that throws.
  const image = createFaultReportingImage(active, () => undefined);
  try {
    const restore = definition.restore(machines, version);
    let bytes = 0;
    for (let chunk = image.next(CHUNK_BYTES); chunk !== null; chunk = image.next(CHUNK_BYTES)) {
      if ((bytes += chunk.length) > COPY_BYTES_MAX) return null;
      restore.push(chunk);
    }
    return restore.end();
  } catch {
    // The step itself then shows whether the upgrade works.
    return null;
  } finally {
    image.release();
  }
}
