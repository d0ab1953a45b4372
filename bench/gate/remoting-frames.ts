import { SerializeType } from '#ternmq/protocol/frame/frame.ts'
import { encodeCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { encodeBatch } from '#ternmq/protocol/message/message-batch.ts'
import { QUEUES, TOPIC } from './gate-broker.ts'

export const MESSAGES_A_CHUNK = 32
export const SMALL_BODY: Buffer = Buffer.alloc(100, 0x62)

interface SendForm {
  readonly body?: Buffer
  readonly serializeType?: number
  readonly signer?: RequestSigner
}

/** Single sends to all queues in turn. */
export function sendFrames(form: SendForm = {}): Buffer {
  return Buffer.concat(Array.from({ length: MESSAGES_A_CHUNK }, (_, i) => sendFrame(i, form)))
}

export function sendFrame(index: number, form: SendForm = {}): Buffer {
  const { body = SMALL_BODY, serializeType = SerializeType.JSON, signer } = form
  const properties = propertiesText(['KEYS', `order-${1000 + index}`], uniqueKey(index), WAIT, [
    'TAGS',
    'paid',
  ])
  const fields = sendFields(index % QUEUES, properties, 'false')
  const extFields = signer?.signed(fields, body) ?? fields
  return encodeCommand({ code: RequestCode.SEND_MESSAGE_V2, opaque: index, extFields, body }, serializeType)
}

/** Builds a batch as the Java client does: each message has a unique key, and so has the batch. */
export function batchFrame(queueId: number, messageBody: Buffer): Buffer {
  const body = encodeBatch(
    Array.from({ length: MESSAGES_A_CHUNK }, (_, i) => ({
      flag: 0,
      body: messageBody,
      propertiesBytes: Buffer.from(propertiesText(uniqueKey(i), WAIT)),
    })),
  )
  const extFields = sendFields(queueId, propertiesText(uniqueKey(MESSAGES_A_CHUNK), WAIT), 'true')
  return encodeCommand({ code: RequestCode.SEND_BATCH_MESSAGE, opaque: queueId, extFields, body })
}

type Pair = readonly [string, string]

const WAIT: Pair = ['WAIT', 'true']

function uniqueKey(index: number): Pair {
  return ['UNIQ_KEY', `7F00000123A418B4AAC2${String(index).padStart(12, '0')}`]
}

function propertiesText(...pairs: readonly Pair[]): string {
  return pairs.map(([name, value]) => `${name}\u0001${value}\u0002`).join('')
}

/** Fields of SEND_MESSAGE_V2. */
function sendFields(queueId: number, properties: string, isBatch: string): Record<string, string> {
  return {
    a: 'gate',
    b: TOPIC,
    c: 'TBW102',
    d: String(QUEUES),
    e: String(queueId),
    f: '0',
    g: '1764180000000',
    h: '0',
    i: properties,
    j: '0',
    k: 'false',
    m: isBatch,
  }
}

export function pullFrame(queueId: number, queueOffset: number): Buffer {
  const extFields = {
    consumerGroup: 'gate-consumers',
    topic: TOPIC,
    queueId: String(queueId),
    queueOffset: String(queueOffset),
    maxMsgNums: '32',
    sysFlag: '4',
    commitOffset: '0',
    suspendTimeoutMillis: '0',
    subscription: '*',
    subVersion: '0',
    expressionType: 'TAG',
  }
  return encodeCommand({ code: RequestCode.PULL_MESSAGE, opaque: 1, extFields })
}
