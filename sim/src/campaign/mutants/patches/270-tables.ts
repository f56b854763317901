import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const KEEPER = "kv/src/keyspace/tables/table-keeper.ts";

const nodesSkipBuild = bug("275", "tables", ["U7"], "A write does not keep up an index that is being built.", [
  KEEPER,
  "layout.indexes.filter(isKeptUp)",
  "layout.indexes.filter(isFilled)",
]);

/** In the order of the table rules. */
export const tableBugs: readonly Mutant[] = [
  bug("270", "tables", ["U7"], "The replicas leave the entries of a deleted record.", [
    KEEPER,
    "if (oldEntry !== null) this.#setEntry(",
    "if (oldEntry !== null && row !== null) this.#setEntry(",
  ]),
  bug("271", "tables", ["U7"], "A command changes entries that an intent holds.", [
    "keyed/src/transactions/ranges-state.ts",
    "if (this.intents.size + this.claims.size === 0) return;\n    const accesses",
    "if (this.claims.size === 0) return;\n    const accesses",
  ]),
  bug("272", "tables", ["U7"], "The replicas look for a duplicate only among the records with lower keys.", [
    KEEPER,
    "if (key !== tenant.prefix + entry)",
    "if (key < tenant.prefix + entry)",
  ]),
  bug("273", "tables", ["U7"], "A client of 0.3.0 writes to a tenant that lies in several groups.", [
    KEEPER,
    "return !this.#keeps(tenant) ||",
    "return !this.#keeps(tenant) &&",
  ]),
  bug("274", "tables", ["U7"], "A query uses the entries of records that are not migrated yet.", [
    "sdk/src/app/tables/begin-migration.ts",
    "migration, isMigrated: false }",
    "migration, isMigrated: true }",
  ]),
  // Where a tenant lies in one group, the client and the replicas would make up for each other.
  {
    ...nodesSkipBuild,
    patches: [
      ...nodesSkipBuild.patches,
      {
        file: "packages/sdk/src/app/tables/tenant-records.ts",
        anchor: "indexes.filter(isKeptUp)",
        replacement: 'indexes.filter((each) => isKeptUp(each) && each.state !== "building")',
      },
    ],
  },
];
