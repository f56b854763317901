// Measures for how long an embedded node holds the event loop of its service while it starts after a kill.
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export interface RestartPauseOptions {
  readonly checkout: string;
  readonly folder: string;
  readonly records: number;
}

const SERVICE = fileURLToPath(new URL("restart-pause-service.mjs", import.meta.url));

export async function measureRestartPause({ checkout, folder, records }: RestartPauseOptions): Promise<object> {
  const data = mkdtempSync(join(folder, "quorate-restart-pause-"));
  const run = async (phase: "fill" | "restart"): Promise<object> => {
    const service = fork(SERVICE, [resolve(checkout), data, String(records), phase], { execArgv: [] });
    const exited = once(service, "exit");
    const [result] = await Promise.race([once(service, "message"), exited.then(() => [null])]);
    if (result === null) throw new Error(`the service has failed to ${phase}`);
    service.kill("SIGKILL");
    await exited;
    return result as object;
  };
  try {
    await run("fill");
    return await run("restart");
  } finally {
    rmSync(data, { recursive: true });
  }
}
