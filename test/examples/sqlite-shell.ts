import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { finished } from "../quorate/command.ts";

/** Starts the example's shell. Its files cannot grow beyond `blocksMax` blocks of 512 bytes. */
export function startShell(file: string, endpoints: readonly string[], blocksMax: number | "unlimited" = "unlimited") {
  const command = [process.execPath, fileURLToPath(new URL("../../examples/sqlite/shell.mjs", import.meta.url)), file];
  const child = spawn("sh", ["-c", `ulimit -f ${blocksMax} && exec "$@"`, "sh", ...command], {
    env: { ...process.env, QUORATE_ENDPOINTS: endpoints.join(), SNAPSHOT_BYTES: "1" },
  });
  const ended = finished(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  // `ask` reports the end of the process.
  child.stdin.on("error", () => undefined);
  return {
    /** Returns null if the shell was killed. */
    async ask(sql: string) {
      child.stdin.write(`${sql}\n`);
      const { done, value } = await lines.next();
      if (!done) return JSON.parse(value);
      if (!child.killed) throw new Error(`the shell has ended: ${(await ended).stderr}`);
      return null;
    },
    /** The empty line makes its input ready before its sockets, so it reads the input first when it wakes. */
    freeze() {
      child.kill("SIGSTOP");
      child.stdin.write("\n");
    },
    thaw: () => child.kill("SIGCONT"),
    kill() {
      child.kill("SIGKILL");
      return ended;
    },
  };
}
