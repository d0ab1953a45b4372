import { createHmac } from 'node:crypto'
import { connect, type Socket } from 'node:net'

/** A response: header code, header fields and body. */
export interface RemotingResponse {
  readonly code: number
  readonly remark: string
  readonly fields: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** An account that signs requests. */
export interface Account {
  readonly accessKey: string
  readonly secretKey: string
}

type Fields = Readonly<Record<string, string>>

const TOPIC_OF_DEFAULTS = 'TBW102'
const RESPONSE_FLAG = 1
const NO_BODY: Buffer = Buffer.alloc(0)

/** Builds a remoting frame with a JSON header: total length, header length, header, body. */
export function remotingFrame(header: object, body: Buffer): Buffer {
  const text = Buffer.from(JSON.stringify(header))
  const lengths = Buffer.alloc(8)
  lengths.writeUInt32BE(4 + text.length + body.length, 0)
  lengths.writeUInt32BE(text.length, 4)
  return Buffer.concat([lengths, text, body])
}

/** Header of SEND_MESSAGE_V2. The topic may be created by the send, with four queues. */
export function sendHeader(topic: string, queueId: number, opaque: number): object {
  return {
    code: 310,
    language: 'OTHER',
    version: 435,
    opaque,
    flag: 0,
    extFields: sendFields(topic, queueId),
  }
}

/** Fields of that header. */
export function sendFields(topic: string, queueId: number): Fields {
  return {
    a: 'bench_probe',
    b: topic,
    c: TOPIC_OF_DEFAULTS,
    d: '4',
    e: String(queueId),
    f: '0',
    g: String(Date.now()),
    h: '0',
    i: '',
    j: '0',
    k: 'false',
    l: '0',
    m: 'false',
  }
}

/**
 * A raw client of RocketMQ's remoting protocol that can request a route and send a message, which
 * is enough to test whether a server works. It deliberately shares no code with TernMQ.
 */
export class Remoting {
  /** Gets the code of each request of the server. */
  onRequest: ((code: number) => void) | undefined
  readonly #socket: Socket
  readonly #waiting = new Map<number, (response: RemotingResponse | Error) => void>()
  readonly #account: Account | undefined
  #chunks: Buffer[] = []
  /** Bytes that the first frame of `#chunks` still lacks. */
  #missingBytes = 0
  #opaque = 1
  #closed = false

  private constructor(socket: Socket, account: Account | undefined) {
    this.#socket = socket
    this.#account = account
    socket.on('data', (chunk: Buffer) => this.#take(chunk))
    socket.on('close', () => this.#close())
    socket.on('error', () => {}) // 'close' follows
  }

  /** @throws Error if no connection is possible within the limit */
  static open(port: number, limitMs = 1000, account?: Account): Promise<Remoting> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port, noDelay: true })
      const timer = setTimeout(() => socket.destroy(new Error(`no connection to port ${port}`)), limitMs)
      socket.once('error', reject)
      socket.once('close', () => clearTimeout(timer))
      socket.once('connect', () => {
        clearTimeout(timer)
        resolve(new Remoting(socket, account))
      })
    })
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /** @throws Error if the connection is lost or no response arrives within the limit */
  call(code: number, fields: Fields, limitMs = 1000, body: Buffer = NO_BODY): Promise<RemotingResponse> {
    const opaque = this.#opaque++
    const extFields = this.#account ? signed(fields, body, this.#account) : fields
    const header = { code, language: 'OTHER', version: 435, opaque, flag: 0, extFields }
    return this.#request(opaque, header, limitMs, body)
  }

  /** Port of the master broker of a topic. Undefined while the NameServer has no route for it. */
  async routePort(topic: string = TOPIC_OF_DEFAULTS, limitMs = 1000): Promise<number | undefined> {
    const response = await this.call(105, { topic }, limitMs)
    if (response.code !== 0) return undefined
    // RocketMQ writes the broker id, a number, without quotes, which JSON.parse rejects.
    const port = /"brokerAddrs":\{"?0"?:"[^"]+:(\d+)"/.exec(response.body.toString())?.[1]
    return port === undefined ? undefined : Number(port)
  }

  /** Sends one message. The code of the response is 0 if it was stored. */
  send(topic: string, body: Buffer, queueId = 0): Promise<RemotingResponse> {
    return this.call(310, sendFields(topic, queueId), 3000, body)
  }

  /**
   * Creates a topic.
   * @param attributes such as `+message.type=NORMAL`
   * @throws Error if the broker refuses
   */
  async createTopic(topic: string, queues: number, attributes = ''): Promise<void> {
    const count = String(queues)
    const fields = { topic, defaultTopic: TOPIC_OF_DEFAULTS, readQueueNums: count, writeQueueNums: count }
    const { code, remark } = await this.call(
      17,
      { ...fields, perm: '6', topicFilterType: 'SINGLE_TAG', topicSysFlag: '0', order: 'false', attributes },
      30_000,
    )
    if (code !== 0) throw new Error(`could not create topic ${topic}: ${code} ${remark}`)
  }

  /** Maximum offset of a queue (the last offset + 1). */
  async maxOffset(topic: string, queueId: number): Promise<number> {
    const response = await this.call(30, { topic, queueId: String(queueId), committed: 'false' })
    if (response.code !== 0)
      throw new Error(
        `could not read the maximum offset of ${topic} queue ${queueId}: ${response.code} ${response.remark}`,
      )
    return Number(response.fields.offset)
  }

  /** End of the broker's commit log. */
  async logEnd(): Promise<number> {
    // a slave that copies a long log may respond late
    const response = await this.call(28, {}, 10_000)
    return Number(/"commitLogMaxOffset":"(-?\d+)"/.exec(response.body.toString())?.[1] ?? 0)
  }

  close(): void {
    this.#socket.destroy()
  }

  #request(opaque: number, header: object, limitMs: number, body: Buffer): Promise<RemotingResponse> {
    return new Promise((resolve, reject) => {
      if (this.#closed) return reject(new Error('the connection is closed'))
      const timer = setTimeout(() => settle(new Error(`no response within ${limitMs} ms`)), limitMs)
      const settle = (response: RemotingResponse | Error) => {
        clearTimeout(timer)
        this.#waiting.delete(opaque)
        if (response instanceof Error) reject(response)
        else resolve(response)
      }
      this.#waiting.set(opaque, settle)
      this.#socket.write(remotingFrame(header, body))
    })
  }

  #take(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#missingBytes -= chunk.length
    if (this.#missingBytes > 0) return
    let received = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks)
    for (;;) {
      const end = received.length < 8 ? 8 : 4 + received.readUInt32BE(0)
      this.#missingBytes = end - received.length
      if (this.#missingBytes > 0) break
      const bodyAt = 8 + received.readUIntBE(5, 3)
      const { opaque, flag, ...response } = readHeader(received.toString('utf8', 8, bodyAt))
      if (flag & RESPONSE_FLAG)
        this.#waiting.get(opaque)?.({ ...response, body: received.subarray(bodyAt, end) })
      else this.onRequest?.(response.code)
      received = received.subarray(end)
    }
    this.#chunks = received.length > 0 ? [received] : []
  }

  #close(): void {
    this.#closed = true
    for (const settle of this.#waiting.values()) settle(new Error('the connection was lost'))
  }
}

/** The signature covers the values, ordered by name, and then the body. */
function signed(given: Fields, body: Buffer, { accessKey, secretKey }: Account): Fields {
  const fields: Fields = { ...given, AccessKey: accessKey }
  const values = Object.keys(fields)
    .sort()
    .map((name) => fields[name])
  const hmac = createHmac('sha1', secretKey).update(values.join('')).update(body)
  return { ...fields, Signature: hmac.digest('base64') }
}

function readHeader(text: string): Omit<RemotingResponse, 'body'> & { opaque: number; flag: number } {
  const header: unknown = JSON.parse(text)
  if (typeof header !== 'object' || header === null) throw new SyntaxError(`not a header: ${text}`)
  const values = new Map<string, unknown>(Object.entries(header))
  const extFields = values.get('extFields')
  const fields: Record<string, string> = {}
  for (const [name, value] of Object.entries(extFields ?? {})) fields[name] = String(value)
  return {
    code: Number(values.get('code')),
    opaque: Number(values.get('opaque')),
    flag: Number(values.get('flag')),
    remark: String(values.get('remark') ?? ''),
    fields,
  }
}
