import "./long.ts";
import "../etcd.test.ts";
import "../kv.test.ts";
import "../locks.test.ts";
import "../logs.test.ts";
import "../store-mistakes.test.ts";
import "../stores.test.ts";
import "../relays.test.ts";
