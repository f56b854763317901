import axios from "axios";
import express from "express";

const app = express().use(express.json());
const BUG = process.env.BUG === "1";
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const db = axios.create({ baseURL: process.env.DB_URL, timeout: 5000 });
async function lock() {
  for (let attempt = 0; attempt < 15; attempt++) {
    const { token } = (await db.post("/lock", {})).data;
    if (token) return token;
    await sleep(100);
  }
  throw new Error("cart is locked");
}
app.post("/items", async (req, res) => {
  let token;
  try {
    token = await lock();
    const items = [...(await db.get("/cart")).data, req.body.item];
    await db.post("/cart", BUG ? { items } : { items, fence: token });
    res.json({});
  } catch (error) {
    res.status(503).json({ error: error.message });
  }
  if (token) await db.post("/unlock", { token }).catch(() => {});
});
app.listen(Number(process.env.PORT), process.env.HOST);
