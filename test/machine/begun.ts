import { type Composite, encodeBatch, type Restore } from "@quorate/machine";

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
  const restore = composite.restore.bind(composite);
  const restoreOver = composite.restoreOver!.bind(composite);
  const pin = (inner: Restore<Composite>): Restore<Composite> => ({
    push: (chunk) => inner.push(chunk),
    end: () => withLogVersion(inner.end(), versionMax),
  });
  Object.assign(composite.machines, [{ name: "session", versionMin: 1, versionMax }]);
  composite.restore = () => pin(restore());
  composite.restoreOver = (files) => pin(restoreOver(files));
  return composite;
}
