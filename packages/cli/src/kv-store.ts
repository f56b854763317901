import { type Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import type { Keyspace, Kv } from "@quorate/kv";
import type { Quorate } from "@quorate/sdk";

import { type CommonOptions, withCluster } from "./options.ts";

/** The keys that a `kv` command works on. */
export type Store = Kv | Keyspace;

export interface StoreOptions extends CommonOptions {
  readonly keyspace?: string;
  readonly tenant?: string;
}

export function isKeyspace(store: Store): store is Keyspace {
  return "tenant" in store;
}

export function withStoreOptions(command: Command): Command {
  return command
    .addOption(new Option("--keyspace <name>", "use this sharded keyspace instead of the main store").conflicts("rev"))
    .option("--tenant <name>", "use the keys of this tenant of the keyspace")
    .hook("preAction", (_, called) => {
      const { keyspace, tenant } = called.opts<StoreOptions & { readonly cursor?: string }>();
      const flag = tenant !== undefined ? "--tenant" : called.opts()["cursor"] !== undefined ? "--cursor" : "";
      if (keyspace === undefined && flag !== "")
        throw new QuorateError("BAD_OPTION", "not-applied", `${flag} needs --keyspace`);
    });
}

/** Like `withCluster`, for the store that the options select. */
export function withStore<T>(options: StoreOptions, work: (store: Store, quorate: Quorate) => Promise<T>): Promise<T> {
  const { keyspace, tenant } = options;
  return withCluster(options, async (quorate) => {
    if (keyspace === undefined) return work(quorate.kv, quorate);
    return work(tenant === undefined ? quorate.keyspace(keyspace) : quorate.tenants(keyspace).at(tenant), quorate);
  });
}

/** A result over several groups has no revision. These return it for JSON and for text, if there is one. */
export function revisionField(result: object): { readonly revision?: number } {
  return "revision" in result ? { revision: result.revision as number } : {};
}

export function revisionWords(result: object): string {
  const { revision } = revisionField(result);
  return revision === undefined ? "" : `, revision ${revision}`;
}
