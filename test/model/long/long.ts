/** The model tests that are imported after this file run all their fixed programs. */
process.env["MODEL_LONG"] = "1";
