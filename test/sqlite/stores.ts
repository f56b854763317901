import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sqlCommand, sqliteStore } from "quorate/sqlite";

/** Returns a function that opens a store without a cluster, in a folder that lasts as long as the test. */
export function storesOf(t) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-sqlite-"));
  const stores = [];
  t.after(() => {
    for (const store of stores) store.close();
    rmSync(folder, { recursive: true });
  });
  function open(name: string) {
    const warnings: string[] = [];
    const file = join(folder, name);
    const store = sqliteStore(file, { onWarning: (message) => warnings.push(message) });
    const position = store.open();
    stores.push(store);
    let index = Number.parseInt(position || "0");
    const batch = (...commands) => store.apply(commands.map((value) => ({ value, position: `${++index}@1` })));
    return {
      ...store,
      file,
      position,
      warnings,
      batch,
      call: (sql: string, values?, options?) => batch(sqlCommand([[sql, values]], options))[0],
      script: (sql: string, options?) => batch({ ...sqlCommand([], options), sql })[0],
      column: (sql: string) => store.query(sql).map((row) => Object.values(row)[0]),
    };
  }
  return Object.assign(open, { folder });
}
