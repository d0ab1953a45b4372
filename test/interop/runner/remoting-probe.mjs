// Requests of the runner itself: which brokers are registered at the NameServer, and does a broker
// return its runtime info? Implemented here without the project's own codecs, so that errors in
// those cannot go unnoticed.
import { createHmac } from 'node:crypto'
import { connect } from 'node:net'

const DELETE_EXPIRED_COMMITLOG = 329
const GET_BROKER_RUNTIME_INFO = 28
const GET_BROKER_CLUSTER_INFO = 106
const GET_ALL_TOPIC_LIST_FROM_NAMESERVER = 206
const TERN_GET_REPLICATION = 31_004
const SUCCESS = 0

/** On a busy machine RocketMQ needs seconds for its runtime info, and repeated requests would queue up. */
const ANSWER_MS_MAX = 30_000

/** @returns cluster info of the NameServer as text, because fastjson's output is not valid JSON */
export async function clusterInfo(port, signer) {
  return (await request(port, GET_BROKER_CLUSTER_INFO, signer)).text
}

/**
 * @returns whether a broker returns its runtime info. RocketMQ fails in its first second, when it
 *   has no statistics yet
 */
export async function hasRuntimeInfo(port, signer) {
  return (await request(port, GET_BROKER_RUNTIME_INFO, signer)).code === SUCCESS
}

export async function deleteExpiredLog(port) {
  await request(port, DELETE_EXPIRED_COMMITLOG)
}

/** @returns the names of all topics at a NameServer */
export async function topicList(port) {
  return JSON.parse((await request(port, GET_ALL_TOPIC_LIST_FROM_NAMESERVER)).text).topicList
}

/** @returns how a TernMQ broker copies its master or is copied (src/protocol/body/replication-status.ts) */
export async function replicationStatus(port) {
  return JSON.parse((await request(port, TERN_GET_REPLICATION)).text)
}

/** Sends a request without fields and body. @returns code and body of the response */
function request(port, code, signer) {
  const header = Buffer.from(
    JSON.stringify({
      code,
      language: 'OTHER',
      version: 0,
      opaque: 1,
      flag: 0,
      serializeTypeCurrentRPC: 'JSON',
      extFields: signer && signed(signer),
    }),
  )
  const frame = Buffer.alloc(8 + header.length)
  frame.writeInt32BE(4 + header.length, 0)
  frame.writeInt32BE(header.length, 4) // serialisation 0 (JSON) in the top byte
  header.copy(frame, 8)
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port })
    const timer = setTimeout(() => socket.destroy(new Error('no response')), ANSWER_MS_MAX)
    let input = Buffer.alloc(0)
    socket.on('connect', () => socket.write(frame))
    socket.on('data', (bytes) => {
      input = Buffer.concat([input, bytes])
      if (input.length < 8 || input.length < 4 + input.readInt32BE(0)) return
      const headerEnd = 8 + input.readUIntBE(5, 3)
      resolve({
        code: JSON.parse(input.toString('utf8', 8, headerEnd)).code,
        text: input.toString('utf8', headerEnd, 4 + input.readInt32BE(0)),
      })
      socket.destroy()
    })
    socket.on('error', reject)
    socket.on('close', () => {
      clearTimeout(timer)
      reject(new Error('connection closed'))
    })
  })
}

/** The signed contents are the access key only: there are no other fields and no body. */
function signed({ accessKey, secretKey }) {
  return { AccessKey: accessKey, Signature: createHmac('sha1', secretKey).update(accessKey).digest('base64') }
}
