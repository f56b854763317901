// This file has no "use strict", as many CommonJS files.
const { fromReducer } = require("quorate");

exports.careless = fromReducer({
  name: "careless",
  version: 1,
  initial: { count: 0, rows: Array(1_000).fill(0) },
  apply: (state, command) => {
    if (command === "change") state.count += 1;
    if (command === "notify") void Promise.reject(new Error("no network"));
    if (command === "refuse") throw new Error("sold out");
    return [state, state.count];
  },
});
