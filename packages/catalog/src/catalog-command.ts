import {
  type Check,
  checkInt,
  checkList,
  checkOneOf,
  checkText,
  commandVersions,
  expectInt,
  expectList,
  expectText,
  type Versions,
} from "@quorate/base";
import { MACHINE_NAME_LENGTH_MAX } from "@quorate/machine";
import { GROUPS_MAX } from "@quorate/ranges";
import type { CatalogGroup, CatalogNode, NodeDisk, NodeState } from "./catalog-state.ts";
import { type ExtensionCommand, type ExtensionResult, findExtension } from "./extensions.ts";
import { checkSiteName } from "./sites.ts";

/** Maximum length of the name of a zone, in UTF-16 code units. */
export const ZONE_LENGTH_MAX = 64;
const NODE_MAX = 1_023;
const INCARNATION_MAX = 2 ** 48 - 1;
const MACHINES_MAX = 1_000;

/** A command to the catalog. */
export type CatalogCommand =
  | ExtensionCommand
  /** Sent by each node when it starts. Result: the state of the node. */
  | { readonly kind: "register"; readonly node: Omit<CatalogNode, "state"> }
  /**
   * Creates the keyed groups. Has no effect if they exist already, or if a candidate has not
   * registered or is leaving. Result: the groups that exist afterwards; the list may be empty.
   */
  | {
      readonly kind: "create-groups";
      /** The number of groups, 1 to `GROUPS_MAX`. */
      readonly count: number;
      /** The nodes that can be first members of the groups: one or more, each once. */
      readonly candidates: readonly NodeDisk[];
      /** See `CatalogState.inMainGroup`. */
      readonly inMainGroup: readonly string[];
    }
  /**
   * Changes the state of a node. Has no effect if the new state cannot follow the present one, or
   * if the node has restarted since the sender read the catalog. Result: the state of the node
   * afterwards; null if it has restarted.
   */
  | {
      readonly kind: "change-state";
      readonly node: number;
      readonly incarnation: number;
      readonly life: number;
      readonly state: NodeState;
    };

/** The result of a command to the catalog. */
export type CatalogResult =
  | ExtensionResult
  | { readonly kind: "node"; readonly state: NodeState | null }
  | { readonly kind: "groups"; readonly groups: readonly CatalogGroup[] };

const registeredNode: Versions<Omit<CatalogNode, "state">, "catalog"> = {
  versionOf: ({ site }) => (site === undefined ? 1 : 2),
  listPaths: () => ["site"],
};

const failoverProof: Versions<unknown, "catalog"> = {
  versionOf: (proof) => (proof === undefined ? 1 : 4),
  listPaths: () => [""],
};

export const catalogCommandVersions: Versions<CatalogCommand, "catalog"> = commandVersions<
  CatalogCommand,
  "catalog",
  CatalogCommand["kind"]
>(({ kind }) => kind, {
  register: { since: { catalog: 1 }, carries: { node: registeredNode } },
  "create-groups": { since: { catalog: 1 } },
  "change-state": { since: { catalog: 1 } },
  "allow-moves": { since: { catalog: 2 } },
  "add-groups": { since: { catalog: 2 } },
  "order-move": { since: { catalog: 2 } },
  "end-move": { since: { catalog: 2 } },
  "add-cut": { since: { catalog: 2 } },
  "drop-cuts": { since: { catalog: 2 } },
  "set-ranges": { since: { catalog: 2 } },
  "begin-repair": { since: { catalog: 2 } },
  "end-repair": { since: { catalog: 2 } },
  "clear-report": { since: { catalog: 2 } },
  "set-sites": { since: { catalog: 2 } },
  "set-standby": { since: { catalog: 2 } },
  "remove-standby": { since: { catalog: 2 } },
  "adopt-arbiter": { since: { catalog: 2 } },
  "switch-over": { since: { catalog: 2 } },
  "fail-over": { since: { catalog: 2 }, carries: { proof: failoverProof } },
  "note-set-aside": { since: { catalog: 4 } },
  "recreate-groups": { since: { catalog: 3 } },
});

type Properties = Readonly<Record<string, unknown>>;

const checkMachines: Check<readonly string[]> = checkList(checkText(MACHINE_NAME_LENGTH_MAX), MACHINES_MAX);
const checkNatural: Check<number> = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkState: Check<NodeState> = checkOneOf("up", "drained", "leaving", "removed");

/** Checks a command that a client sent. Throws `TypeError` if it is invalid. */
export const checkCatalogCommand: Check<CatalogCommand> = (value) => {
  const command = propertiesOf(value);
  switch (command["kind"]) {
    case "register": {
      const node = propertiesOf(command["node"]);
      return {
        kind: "register",
        node: {
          ...checkMember(node),
          life: checkNatural(node["life"]),
          zone: expectText(node["zone"], ZONE_LENGTH_MAX),
          ...(node["site"] === undefined ? {} : { site: checkSiteName(node["site"]) }),
          keyed: checkMachines(node["keyed"]),
        },
      };
    }
    case "create-groups":
      return {
        kind: "create-groups",
        count: expectInt(command["count"], 1, GROUPS_MAX),
        candidates: checkCandidates(command["candidates"]),
        inMainGroup: checkMachines(command["inMainGroup"]),
      };
    case "change-state":
      return {
        kind: "change-state",
        ...checkMember(command),
        life: checkNatural(command["life"]),
        state: checkState(command["state"]),
      };
    default: {
      const extension = findExtension(command["kind"]);
      if (extension === undefined) throw new TypeError("expected a command of the catalog");
      return extension.check(command);
    }
  }
};

function propertiesOf(value: unknown): Properties {
  if (typeof value !== "object" || value === null) throw new TypeError("expected an object");
  return value as Properties;
}

function checkMember(value: unknown): NodeDisk {
  const { node, incarnation } = propertiesOf(value);
  return { node: expectInt(node, 1, NODE_MAX), incarnation: expectInt(incarnation, 0, INCARNATION_MAX) };
}

function checkCandidates(value: unknown): readonly NodeDisk[] {
  const candidates = expectList(value, NODE_MAX).map(checkMember);
  if (candidates.length === 0 || new Set(candidates.map(({ node }) => node)).size < candidates.length)
    throw new TypeError("expected one or more candidates, each with another node");
  return candidates;
}
