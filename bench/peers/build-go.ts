import { spawnSync } from "node:child_process";

/** Compiles the folder `source` against Debian's Go libraries. Returns why that has failed, or null. */
export function buildGo(source: string, program: string): string | null {
  const env = { GOPATH: "/usr/share/gocode", ...process.env, GO111MODULE: "off" };
  const built = spawnSync("go", ["build", "-o", program], { cwd: source, env, encoding: "utf8" });
  return built.status === 0 ? null : (built.error?.message ?? built.stderr);
}
