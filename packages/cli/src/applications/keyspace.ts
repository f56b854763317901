import type { Command } from "commander";

import { tenantsOf } from "../coordinate/kv/kv-store.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson } from "../shared/output.ts";

/** Adds the commands of `quorate keyspace`. */
export function addKeyspace(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("keyspace");
  withCommon(group.command("list").description("list the keyspaces that have keys")).action(
    async (options: CommonOptions) => {
      const keyspaces = await withCluster(options, (quorate) => quorate.keyspaces(timeoutOf(options)));
      if (options.json) printJson({ keyspaces });
      else for (const name of keyspaces) print(name);
    },
  );
  withCommon(group.command("tenants").description("list the tenants of a keyspace that have keys"))
    .argument("<keyspace>")
    .action(async (keyspace: string, options: CommonOptions) => {
      const tenants = await withCluster(options, (quorate) => tenantsOf(quorate, keyspace, options));
      if (options.json) printJson({ keyspace, tenants });
      else for (const name of tenants) print(name);
    });
}
