import { table, typed } from "quorate";

export type Task = { id: string; board: string; title: string; status: "open" | "done"; due: Date };

export const tasks = table({
  name: "tasks",
  record: typed<Task>(),
  key: "id",
  indexes: { byDue: ["board", "status", "due"], byTitle: { unique: ["title"] } },
});
