// Connects devices in four steps, and prints the costs as JSON. They include the simulated network and the devices.
import { connect, cpuUsOf, type Device, deviceCount, topicOf } from './simulated-broker.ts'

const STEPS = 4
const perStep = deviceCount / STEPS
const devices = new Map<number, Device>()
const [bytes, connectUs, messageUs]: [number[], number[], number[]] = [[], [], []]
for (let step = 1, before = usedBytes(); step <= STEPS; step++) {
  const first = devices.size
  connectUs.push(
    await cpuUsOf(perStep, async (index) => devices.set(first + index, await connect(first + index))),
  )
  messageUs.push(await cpuUsOf(perStep / 5, (index) => echo(index * 5 * step)))
  const after = usedBytes()
  bytes.push(Math.round((after - before) / perStep))
  before = after
}
const figures = {
  'live bytes per device': bytes,
  'CPU us per new device': connectUs,
  'CPU us per message': messageUs,
}
process.stdout.write(JSON.stringify(figures), () => process.exit())

async function echo(index: number): Promise<void> {
  await devices.get(index)?.exchange({
    cmd: 'publish',
    topic: topicOf(index),
    payload: 'on',
    qos: 0,
    dup: false,
    retain: false,
  })
}

function usedBytes(): number {
  globalThis.gc?.()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return heapUsed + arrayBuffers
}
