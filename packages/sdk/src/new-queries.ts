/** Tells a query that only this client's release has from one that no release has (rule 76). */
import { QuorateError } from "@quorate/base";
import { belongsToApplication, type MachineDefinition, namesOf, type Shape } from "@quorate/machine";

export type QueriedMachine = Pick<MachineDefinition<Shape>, "name" | "version" | "versionMin"> & {
  readonly codecs: { readonly query: { decode(bytes: Uint8Array): unknown } };
};

/** Returns `NOT_ACTIVE` if a node has not understood a query that `definition` accepts; otherwise `error`. */
export function explainNewQuery(error: unknown, definition: QueriedMachine, query: Uint8Array): unknown {
  const { name, version, versionMin = version } = definition;
  if (!(error instanceof QuorateError) || error.reason !== "not-understood" || !belongsToApplication(name))
    return error;
  // A query changes no state, so a release may add a named one without a new version.
  if (versionMin === version && namesOf(definition).queries.length === 0) return error;
  try {
    definition.codecs.query.decode(query);
  } catch {
    // No upgrade would help, so the node's error stands.
    return error;
  }
  const message = `This program's release of machine "${name}" has the query, but the node's does not. Ask again once the nodes run this release. The node's answer: ${error.message}`;
  return new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied", detail: { machine: name }, cause: error });
}
