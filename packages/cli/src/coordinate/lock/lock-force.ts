import { LEASE_REQUEST_NUMBER } from "@quorate/lock";

import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage } from "../../shared/output.ts";

export interface ForceOptions extends CommonOptions {
  readonly now: boolean;
  readonly token?: number;
  readonly reason: string;
}

/** Runs `quorate lock release NAME --force`. Returns the exit code. */
export async function forceRelease(name: string, options: ForceOptions): Promise<number> {
  const { now, reason, token } = options;
  const lockRequests = await withCluster(options, ({ lock }) =>
    lock.forceRelease(name, {
      ...timeoutOf(options),
      now,
      reason,
      ...(token === undefined ? { allHolders: true } : { token }),
    }),
  );
  const revoked = lockRequests.map((each) => (each.claim === LEASE_REQUEST_NUMBER ? { ...each, isLease: true } : each));
  if (options.json) printJson({ lock: name, revoked });
  else if (revoked.length === 0) print(`nobody holds ${name}`);
  else {
    const when = now ? "at once" : "as soon as the holder has stopped or its time is over";
    print(
      `${name} was taken from ${revoked.length} holder${revoked.length === 1 ? "" : "s"}. The next client gets it ${when}`,
    );
  }
  if (revoked.length === 0) return 1;
  if (!now && revoked.some((each) => "isLease" in each)) {
    printMessage(
      "nothing can reach the holder of a lease, so it may run to its end, which quorate lock list shows. If the holder has stopped, add --now",
    );
  }
  printMessage(
    "writes that the old holder has already sent may still arrive. Only a resource that checks fencing tokens refuses them",
  );
  return 0;
}
