import assert from 'node:assert/strict'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import { SerializeType } from '#ternmq/protocol/frame/frame.ts'
import { decodeCommand, encodeCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { GateBroker, LARGE_BODY, LITTLE_MEMORY, type LoadGroup, QUEUES, TOPIC } from './gate-broker.ts'
import { batchFrame, MESSAGES_A_CHUNK, pullFrame, SMALL_BODY, sendFrames } from './remoting-frames.ts'

const CONNECTIONS = 4

/** Messages in a run. */
const SMALL_COUNT = 5120
export const LARGE_COUNT = 1024
const BACKLOG_COUNT = 2560

const QUEUE_IDS = Array.from({ length: QUEUES }, (_, queueId) => queueId)
const ROOT = { accessKey: 'root', secretKey: 'root-secret' }
export const USER = { accessKey: 'shop', secretKey: 'shop-secret' }

/** Bodies of 100 bytes, and pulls of the newest messages. */
export async function smallLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start({}, MemoryDisk)
  const connection = gate.connect('remoting')
  const pull = (): void => {
    for (const queueId of QUEUE_IDS) {
      const end = gate.endOf(queueId)
      for (let offset = end - SMALL_COUNT / QUEUES; offset < end; offset += MESSAGES_A_CHUNK)
        connection.feed(pullFrame(queueId, offset))
    }
  }
  const loads = {
    'send, JSON header': sending(gate, SMALL_COUNT, [sendFrames()]),
    'send, binary header': sending(gate, SMALL_COUNT, [
      sendFrames({ serializeType: SerializeType.ROCKETMQ }),
    ]),
    'send, batches of 32': sending(gate, SMALL_COUNT, batchesOf(SMALL_BODY)),
    'pull of 32': () => gate.delivering(SMALL_COUNT, pull),
  }
  return { gate, warmRounds: 20, loads }
}

export async function largeLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start(LITTLE_MEMORY)
  const loads = {
    'send, 1 KiB': sending(gate, LARGE_COUNT, [sendFrames({ body: LARGE_BODY })]),
    'send, 1 KiB, batches of 32': sending(gate, LARGE_COUNT, batchesOf(LARGE_BODY)),
  }
  return { gate, warmRounds: 40, loads }
}

/** Messages of batches follow each other in the log. Those of single sends lie between those of other queues. */
export async function backlogLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start(LITTLE_MEMORY)
  const connection = gate.connect('remoting')
  const backlogOf = async (chunks: readonly Buffer[]): Promise<() => Promise<number>> => {
    const from = gate.endOf(0)
    await sending(gate, BACKLOG_COUNT, chunks)()
    const frames: Buffer[] = []
    for (let offset = from; offset < gate.endOf(0); offset += MESSAGES_A_CHUNK)
      for (const queueId of QUEUE_IDS) frames.push(pullFrame(queueId, offset))
    const pulls = Buffer.concat(frames)
    return () => gate.delivering(BACKLOG_COUNT, () => connection.feed(pulls))
  }
  const loads = {
    'pull from files, 1 KiB, consecutive': await backlogOf(batchesOf(LARGE_BODY)),
    'pull from files, 1 KiB, interleaved': await backlogOf([sendFrames({ body: LARGE_BODY })]),
  }
  await gate.leaveOnlyFiles()
  return { gate, warmRounds: 80, loads }
}

/** Starts a broker with a user whose policy allows sends. */
export async function guardedBroker(
  settings: Readonly<Record<string, string>> = {},
  Disk?: typeof MemoryDisk,
): Promise<GateBroker> {
  const gate = await GateBroker.start(
    {
      ...settings,
      ...LITTLE_MEMORY,
      authenticationEnabled: 'true',
      authorizationEnabled: 'true',
      initAuthenticationUser: JSON.stringify({ username: ROOT.accessKey, password: ROOT.secretKey }),
    },
    Disk,
  )
  const entries = [{ resource: `Topic:${TOPIC}`, actions: ['Pub'], decision: 'Allow' }]
  const policies = [{ policyType: 'Custom', entries }]
  await askAsRoot(
    gate,
    RequestCode.AUTH_CREATE_USER,
    { username: USER.accessKey },
    { password: USER.secretKey },
  )
  await askAsRoot(gate, RequestCode.AUTH_CREATE_ACL, { subject: `User:${USER.accessKey}` }, { policies })
  return gate
}

export async function signedLoads(): Promise<LoadGroup> {
  const gate = await guardedBroker()
  const frames = sendFrames({ body: LARGE_BODY, signer: new RequestSigner(USER) })
  return {
    gate,
    warmRounds: 30,
    loads: { 'send, 1 KiB, authenticated': sending(gate, LARGE_COUNT, [frames]) },
  }
}

async function askAsRoot(
  gate: GateBroker,
  code: number,
  fields: Record<string, string>,
  content: object,
): Promise<void> {
  const connection = gate.connect('remoting')
  const body = Buffer.from(JSON.stringify(content))
  const response = await new Promise<Buffer>((resolve) => {
    connection.onWrite = (bytes) => resolve(Buffer.from(bytes))
    connection.feed(
      encodeCommand({ code, opaque: 1, extFields: new RequestSigner(ROOT).signed(fields, body), body }),
    )
  }).then(decodeCommand)
  assert.equal(response.code, 0, response.remark)
}

function batchesOf(body: Buffer): Buffer[] {
  return QUEUE_IDS.map((queueId) => batchFrame(queueId, body))
}

/** Returns a load whose connections each repeat one of the chunks. */
export function sending(gate: GateBroker, count: number, chunks: readonly Buffer[]): () => Promise<number> {
  const connections = Array.from({ length: CONNECTIONS }, () => gate.connect('remoting'))
  return () =>
    gate.storing(count, () => {
      for (let i = 0; i < count / MESSAGES_A_CHUNK; i++)
        connections[i % CONNECTIONS]?.feed(chunks[i % chunks.length] as Buffer)
    })
}
