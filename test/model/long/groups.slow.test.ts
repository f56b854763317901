import "./long.ts";
import "../files.test.ts";
import "../idempotency.test.ts";
import "../keyspaces.test.ts";
import "../registers.test.ts";
import "../standby.test.ts";
import "../succession.test.ts";
import "../transactions.test.ts";
