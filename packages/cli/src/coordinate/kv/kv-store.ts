import { type Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import type { Keyspace, Kv } from "@quorate/kv";
import type { Quorate } from "@quorate/sdk";

import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { printMessage } from "../../shared/output.ts";

/** The keys that a `kv` command works on. */
export type Store = Kv | Keyspace;

export interface StoreOptions extends CommonOptions {
  readonly keyspace?: string;
  readonly tenant?: string;
}

const NEED_KEYSPACE = ["tenant", "cursor", "all-tenants"];
const SHOWN_TENANTS_MAX = 20;

export function isKeyspace(store: Store): store is Keyspace {
  return "tenant" in store;
}

export function withStoreOptions(command: Command): Command {
  return command
    .addOption(new Option("--keyspace <name>", "use this sharded keyspace instead of the main store").conflicts("rev"))
    .option("--tenant <name>", "use the keys of this tenant of the keyspace")
    .hook("preAction", (_, called) => {
      const given = called.opts<Record<string, unknown>>();
      const flag = called.options.find(
        (option) => NEED_KEYSPACE.includes(option.name()) && given[option.attributeName()] !== undefined,
      );
      if (given["keyspace"] === undefined && flag !== undefined)
        throw new QuorateError("BAD_OPTION", `${flag.long} needs --keyspace`, { outcome: "not-applied" });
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

/** Returns the sorted tenants of a keyspace. */
export async function tenantsOf(quorate: Quorate, keyspace: string, options: CommonOptions): Promise<string[]> {
  const tenants: string[] = [];
  for await (const tenant of quorate.tenants(keyspace).list(timeoutOf(options))) tenants.push(tenant);
  return tenants.sort();
}

/** Names the tenants that a command with `--keyspace` alone has left out, and returns them all. */
export async function reportTenants(quorate: Quorate, options: StoreOptions, advice: string): Promise<string[]> {
  const { keyspace, tenant } = options;
  if (keyspace === undefined || tenant !== undefined) return [];
  const tenants = await tenantsOf(quorate, keyspace, options).catch((error: unknown) => {
    // The command has done its work, which needs fewer groups than the list, and no new release.
    if (!(error instanceof QuorateError)) throw error;
    printMessage(`the keys of tenants are left out, and it is not known whether there are any: ${error.message}`);
    return [];
  });
  if (tenants.length === 0) return tenants;
  const names = tenants.slice(0, SHOWN_TENANTS_MAX).map((name) => JSON.stringify(name));
  const more = tenants.length > names.length ? " and more (see quorate keyspace tenants)" : "";
  printMessage(`the keys of ${tenants.length} tenants are left out: ${names.join(", ")}${more}. ${advice}`);
  return tenants;
}

/** A result over several groups has no revision. These return it for JSON and for text, if there is one. */
export function revisionField(result: object): { readonly revision?: number } {
  return "revision" in result ? { revision: result.revision as number } : {};
}

export function revisionWords(result: object): string {
  const { revision } = revisionField(result);
  return revision === undefined ? "" : `, revision ${revision}`;
}
