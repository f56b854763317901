import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENTS, GO_DRIVER, PYTHON_DRIVER, run, skipWithout, WITH_PYTHON_CLIENT } from "./programs.ts";

const PYTHON_CODE = [`${CLIENTS}python/quorate`, PYTHON_DRIVER];

test("the Go code passes gofmt and go vet", { skip: skipWithout("go", "gofmt") }, async () => {
  assert.equal(await run(["gofmt", "-d", `${CLIENTS}go`, GO_DRIVER]), "");
  await run(["go", "vet", ".", "quorate"], { cwd: GO_DRIVER });
});

test("the Python code passes Ruff and mypy", { skip: skipWithout("ruff", "mypy") }, async () => {
  const options = ["--no-cache", "--config", `${CLIENTS}python/pyproject.toml`, ...PYTHON_CODE];
  await run(["ruff", "check", ...options], { cwd: PYTHON_DRIVER });
  await run(["ruff", "format", "--diff", ...options]);
  await run(["mypy", "--strict", "--cache-dir=/dev/null", ...PYTHON_CODE]);
});

test(
  "both clients count a suspend, even if the clock was set back",
  { skip: skipWithout("go", "python3") },
  async () => {
    await run(["go", "test", "-vet=off"], { cwd: `${CLIENTS}go` });
    await run(["python3", `${PYTHON_DRIVER}clock_test.py`], { env: WITH_PYTHON_CLIENT });
  },
);
