import { type Composite, encodeBatch } from "@quorate/machine";

/**
 * Activates the newest version of every machine, as the first entry of a new log does. Returns the
 * same composite.
 */
export function begun(composite: Composite): Composite {
  const activations = composite.machines.map(({ name, versionMax }) => composite.activation(name, versionMax));
  composite.step(encodeBatch(0, [], activations), () => undefined);
  return composite;
}

/** Makes a new composite announce no later version of the log, as an earlier release would. Returns the same composite. */
export function withLogVersion(composite: Composite, versionMax: number): Composite {
  const { restore, restoreOver } = composite;
  const pin = (each) => ({ push: (chunk) => each.push(chunk), end: () => withLogVersion(each.end(), versionMax) });
  composite.machines[0] = { name: "session", versionMin: 1, versionMax };
  return Object.assign(composite, {
    restore: () => pin(restore.call(composite)),
    restoreOver: (files) => pin(restoreOver.call(composite, files)),
  });
}
