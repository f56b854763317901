/** tsc, esbuild and the linter's type checker are written in Go, and would spend much of their time collecting garbage. */
export const GO_SETTINGS: Readonly<Record<string, string>> = { GOGC: "400" };
