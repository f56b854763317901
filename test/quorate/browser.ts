import { spawnSync } from "node:child_process";
import { IS_ABRIDGED } from "../abridged.ts";

function findProgram(name: string): string {
  return spawnSync("sh", ["-c", 'command -v "$0"', name], { encoding: "utf8" }).stdout.trim();
}

/** The browser that tests use: Debian's `chromium`, or the one that `QUORATE_CHROMIUM` names. */
const program = process.env["QUORATE_CHROMIUM"] ?? "chromium";

/** The full path of the browser; empty if there is none. */
export const browserPath: string = findProgram(program);

/**
 * In an abridged run, this is Chromium's headless shell if it is installed, which needs half the CPU time. It has no
 * back/forward cache.
 */
export const lightBrowserPath: string =
  (IS_ABRIDGED && program === "chromium" && findProgram("chromium-headless-shell")) || browserPath;

/** Why tests with a browser are skipped; false if they are not. */
export const skipWithoutBrowser: string | false =
  browserPath === "" ? `there is no ${program}: install it, or name one in QUORATE_CHROMIUM` : false;

/** Chromium refuses its sandbox to root. */
export const browserArguments: string[] = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
