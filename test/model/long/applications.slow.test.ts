import "./long.ts";
import "../methods.test.ts";
import "../queues.test.ts";
import "../tables.test.ts";
import "../tables-changes.test.ts";
import "../tables-pages.test.ts";
