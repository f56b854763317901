/** Runs more programs of the standby's model than the tests have time for, up to the first failure. */
process.env["MODEL_RUNS"] ??= "12";
process.env["MODEL_SHRINK"] = "0";
await import("../model/standby.test.ts");
