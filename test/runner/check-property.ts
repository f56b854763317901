import * as fc from "fast-check";

/** Runs a property, and returns its outcome instead of throwing. `QUORATE_SEED` does not replace the seed. */
export async function checkProperty<T>(
  property: fc.Property<T>,
  parameters: fc.Parameters<T>,
): Promise<fc.RunDetails<T>> {
  const outcome = Promise.withResolvers<fc.RunDetails<T>>();
  const plugins = [...(parameters.plugins ?? []), () => ({ onAllRunsComplete: outcome.resolve })];
  await fc.assert(property, { ...parameters, plugins, noDefaultPlugins: true });
  return outcome.promise;
}
