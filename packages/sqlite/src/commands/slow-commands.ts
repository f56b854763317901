const SLOW_MS = 1_000;
const SQL_LENGTH_MAX = 300;

/** Times the statements of each command, and warns of a command that has blocked the process. */
export class SlowCommands {
  readonly #warn: (message: string) => void;
  #slowest = { sql: "", ms: -1 };

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  timeCommand<T>(position: string, run: () => T): T {
    this.#slowest = { sql: "", ms: -1 };
    const beganMs = performance.now();
    const result = run();
    const totalMs = performance.now() - beganMs;
    const { sql, ms } = this.#slowest;
    if (totalMs < SLOW_MS || sql === "") return result;
    this.#warn(
      `The SQLite command at entry ${Number.parseInt(position, 10)} has blocked this process for ${Math.round(totalMs)} ms, and every replica runs it. ` +
        `Add an index, or split the work into several calls. Its slowest statement took ${Math.round(ms)} ms: ` +
        sql.trim().replaceAll(/\s+/gu, " ").slice(0, SQL_LENGTH_MAX),
    );
    return result;
  }

  timeStatement<T>(sql: string, run: () => T): T {
    const beganMs = performance.now();
    try {
      return run();
    } finally {
      const ms = performance.now() - beganMs;
      if (ms > this.#slowest.ms) this.#slowest = { sql, ms };
    }
  }
}
