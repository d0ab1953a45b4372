// A pipeline through three protocols, with a user for each program:
//   pump (MQTT) -> topic readings -> monitor (Kafka) -> topic alarms -> queue repairs -> worker (AMQP) -> pump
// It starts its own broker, and requires `npm install mqtt kafkajs amqplib`.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import mqtt from 'mqtt'
import { startMonitor } from './monitor.mjs'
import { startWorker } from './worker.mjs'

const ternmq = fileURLToPath(new URL('dist/program/main.js', import.meta.resolve('ternmq/package.json')))
const cwd = fileURLToPath(new URL('.', import.meta.url))

const start = [ternmq, 'start', '--temporary', '-c', 'broker.conf', '--log-level', 'error']
const broker = spawn(process.execPath, start, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
const [line] = await once(createInterface(broker.stdout), 'line')
const addresses = JSON.parse(line)

const env = { ...process.env, TERNMQ_ACCESS_KEY: 'root', TERNMQ_SECRET_KEY: 'root-password' }
execFileSync(process.execPath, [ternmq, 'apply', 'cluster.yaml', '-n', addresses.namesrv], { cwd, env })

const stopMonitor = await startMonitor(addresses.kafka)
const stopWorker = await startWorker(addresses.amqp)

const url = `mqtt://${addresses.mqtt}`
const pump = await mqtt.connectAsync(url, {
  username: 'pump-1',
  password: 'pump-1-password',
  protocolVersion: 5,
})
await pump.subscribeAsync('commands/pump-1', { qos: 1 })
const command = once(pump, 'message')
for (const celsius of ['70', '82', '97']) await pump.publishAsync('readings/pump-1', celsius, { qos: 1 })
const [, payload] = await command
console.log(`pump (MQTT): received "${payload}"`)
assert.equal(String(payload), 'stop at 97 °C')

// A pump cannot report for another one, and a client without a user cannot connect.
await assert.rejects(pump.publishAsync('readings/pump-2', '99', { qos: 1 }), /Not authorized/)
await assert.rejects(mqtt.connectAsync(url, { reconnectPeriod: 0 }), /Not authorized/)

await Promise.all([pump.endAsync(), stopMonitor(), stopWorker()])
broker.kill()
