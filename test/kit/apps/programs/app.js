// An application on the pools of pg or mysql2. ../doc.go describes its interface.
'use strict';

const { once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');

const [driver, line, table, first, longQuery] = process.argv.slice(2);
const pause = 50;
let next = Number(first);

function report(role, text) {
  console.log(`${Date.now()} ${role} ${text.replace(/\s+/g, ' ')}`);
}

function newPool() {
  if (driver === 'mysql2') {
    return require('mysql2/promise').createPool(line);
  }
  const pool = new (require('pg').Pool)({ connectionString: line });
  pool.on('error', () => {}); // without a handler, the loss of an idle connection ends the process
  return pool;
}

async function attempt(role, action) {
  try {
    await action();
    return true;
  } catch (error) {
    report(role, `error ${error}`);
    return false;
  }
}

async function repeat(role, between) {
  const pool = newPool();
  const insert = async () => {
    const id = next++;
    await pool.query(`INSERT INTO ${table} (id) VALUES (${id})`);
    report(role, `ack ${id}`);
  };
  for (;;) {
    while (!(await attempt(role, insert))) {
      await sleep(pause);
    }
    await attempt(role, () => between(pool));
  }
}

async function query(pool) {
  report('waiting', 'wait');
  await pool.query(longQuery);
  throw new Error('the query ended early');
}

async function listen(pool) {
  const client = await pool.connect();
  const failed = new Promise((resolve) => client.on('error', resolve));
  try {
    await client.query('LISTEN jobs');
    report('listening', 'wait');
    throw await failed;
  } finally {
    client.release(true);
  }
}

repeat('busy', () => sleep(pause));
repeat('idle', () => once(process.stdin, 'data'));
repeat('waiting', query);
if (driver === 'pg') {
  repeat('listening', listen);
}
process.stdin.on('end', () => process.exit()).resume();
