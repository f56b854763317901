import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";

/** Until it is disposed, each new Node process loads `probe.cjs`, which listens on a Unix socket named by its process id. */
export class Probes implements Disposable {
  readonly #sockets = mkdtempSync(join(tmpdir(), "quorate-probes-"));
  readonly #usualOptions = process.env["NODE_OPTIONS"] ?? "";
  readonly #profiles: string | undefined;

  /** @param profiles - the folder that gets CPU profiles, if any are wanted. */
  constructor(profiles: string | undefined) {
    this.#profiles = profiles;
    if (profiles !== undefined) mkdirSync(profiles, { recursive: true });
    const probe = fileURLToPath(new URL("probe.cjs", import.meta.url));
    process.env["NODE_OPTIONS"] = `${this.#usualOptions} --require ${JSON.stringify(probe)}`;
    process.env["QUORATE_BENCH_PROBES"] = this.#sockets;
  }

  async begin(pid: number): Promise<void> {
    await this.#ask(pid, { kind: "begin", isProfiled: this.#profiles !== undefined });
  }

  /** Saves the profile as `name`, and returns the full collections since `begin`; null if the process does not run Node. */
  end(pid: number, name: string): Promise<number | null> {
    const profile = this.#profiles && resolve(this.#profiles, `${name.replaceAll(/\W+/gu, "-")}.cpuprofile`);
    return this.#ask(pid, { kind: "end", profile });
  }

  async #ask(pid: number, request: object): Promise<number | null> {
    const path = join(this.#sockets, String(pid));
    if (!existsSync(path)) return null;
    const socket = connect(path);
    socket.write(`${JSON.stringify(request)}\n`);
    return (await json(socket)) as number | null;
  }

  [Symbol.dispose](): void {
    process.env["NODE_OPTIONS"] = this.#usualOptions;
    rmSync(this.#sockets, { recursive: true });
  }
}
