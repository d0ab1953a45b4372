// Canal reads the changes of a table from the binlog of MariaDB.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { deliveryChecks } from '../runner/checks.mjs'
import { mariadbNeeds, startMariadb } from '../runner/databases.mjs'
import { copySettings } from '../runner/files.mjs'
import { Flow } from '../runner/flow.mjs'
import { compile, javaNeeds } from '../runner/java.mjs'
import { CREATE_ORDERS, changeOf, changeSource } from '../runner/samples.mjs'
import { Service } from '../runner/service.mjs'

const TOPIC = 'orders'

const SET_UP = `CREATE DATABASE shop;
USE shop;
${CREATE_ORDERS}
CREATE USER canal@localhost IDENTIFIED BY 'change-me';
GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO canal@localhost;`

export const canal = {
  title: 'Canal 1.1.7 reads MariaDB',
  needs: [...javaNeeds, ...mariadbNeeds],
  broker: { topics: [TOPIC], user: 'canal', rights: { [`Topic:${TOPIC}`]: 'Pub' } },
  async checks({ broker, dir }) {
    const execute = await startMariadb(dir)
    await execute(SET_UP)
    for (const file of ['canal.properties', 'instance.properties'])
      await copySettings(`canal/${file}`, join(dir, file), broker)
    await copySettings('runner/logback.xml', join(dir, 'logback.xml'), broker)
    const program = await compile({ name: 'canal', main: 'CanalServer', dir, opens: ['java.nio'] })
    const service = new Service({ name: 'canal', ...program, dir, ready: /find start position successfully/ })
    await service.start()
    const produce = changeSource((sql) => execute(`USE shop;\n${sql}`))
    const flow = new Flow({ broker, service, topic: TOPIC, produce, itemsOf, isOrdered: true })
    return deliveryChecks({ broker, service, flow, brokerMissed: /ERROR CanalRocketMQProducer/ })
  },
}

/** `data` has the rows, with all values as text. `old` has the former values of changed columns. */
function itemsOf({ text }) {
  const { database, table, type, data, old } = JSON.parse(text)
  assert.deepEqual({ database, table }, { database: 'shop', table: 'orders' })
  const rowOf = ({ id, version, note }) => ({ id: Number(id), version: Number(version), note })
  return data.map((row, at) =>
    changeOf(
      type === 'INSERT' ? null : rowOf({ ...row, ...old?.[at] }),
      type === 'DELETE' ? null : rowOf(row),
    ),
  )
}
