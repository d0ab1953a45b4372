// What logins cost: the CPU time of a RocketMQ send without a login, with a signature and with a token, and of 5,000
// Kafka logins at once. The brokers run in this process, as in `gate.ts`, and the loads alternate.
import { generateKeyPairSync } from 'node:crypto'
import { SignJWT } from 'jose'
import { replaceFileSync } from '#ternmq/base/atomic-file.ts'
import { credentialsOfToken, RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { GateBroker, LARGE_BODY, LITTLE_MEMORY } from './gate/gate-broker.ts'
import { sendFrames } from './gate/remoting-frames.ts'
import { guardedBroker, LARGE_COUNT, sending, USER } from './gate/remoting-loads.ts'
import { RingDisk } from './gate/ring-disk.ts'
import { table } from './measure/report.ts'

const [ROUNDS, LOGIN_COUNT] = [200, 5000]
const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
const ISSUER = {
  url: 'bench',
  audience: 'ternmq',
  keyFile: 'key.pem',
  roles: { ops: 'admin' },
  allowPlain: true,
}

class DiskWithIssuer extends RingDisk {
  constructor(...parts: ConstructorParameters<typeof RingDisk>) {
    super(...parts)
    replaceFileSync(this, '/key.pem', Buffer.from(publicKey.export({ format: 'pem', type: 'spki' })))
    replaceFileSync(this, '/id.json', Buffer.from(JSON.stringify({ issuers: [ISSUER] })))
  }
}

/** Returns a token of about 1 KiB, as Keycloak's are. */
function tokenOf(sub: string): Promise<string> {
  const claims = { iss: ISSUER.url, aud: ISSUER.audience, sub, roles: ['ops'], other: 'x'.repeat(400) }
  return new SignJWT(claims).setProtectedHeader({ alg: 'RS256' }).setExpirationTime('1h').sign(privateKey)
}

/** Builds a Kafka request without a client id, whose body is one field with a length of 2 or 4 bytes. */
function kafkaRequest(key: number, lengthBytes: number, text: string): Buffer {
  const head = Buffer.alloc(14 + lengthBytes)
  head.writeInt32BE(head.length - 4 + text.length)
  head.writeInt16BE(key, 4)
  head.writeInt16BE(1, 6)
  head.writeIntBE(text.length, 14, lengthBytes)
  return Buffer.concat([head, Buffer.from(text)])
}

/** Logs in with each password at once. @returns the CPU time per login, and the longest pause of the event loop */
async function loggingIn(gate: GateBroker, passwords: readonly string[]): Promise<string[]> {
  const [before, turns] = [process.cpuUsage(), { lastMs: performance.now(), longestMs: 0 }]
  const watch = setInterval(() => {
    turns.longestMs = Math.max(turns.longestMs, performance.now() - turns.lastMs)
    turns.lastMs = performance.now()
  }, 1)
  const logins: Promise<void>[] = []
  for (const password of passwords) {
    const connection = gate.connect('kafka')
    const ask = (request: Buffer): Promise<void> =>
      new Promise((resolve, reject) => {
        connection.onWrite = (bytes) =>
          bytes.readInt16BE(8) === 0 ? resolve() : reject(new Error('a login has failed'))
        connection.feed(request)
      })
    logins.push(
      ask(kafkaRequest(17, 2, 'PLAIN')).then(() =>
        ask(kafkaRequest(36, 4, `\0${USER.accessKey}\0${password}`)),
      ),
    )
    // A listening socket, too, gives the event loop only some connections in each turn.
    if (logins.length % 32 === 0) await new Promise(setImmediate)
  }
  await Promise.all(logins)
  clearInterval(watch)
  const { system, user } = process.cpuUsage(before)
  return [((user + system) / passwords.length).toFixed(0), turns.longestMs.toFixed(0)]
}

const open = await GateBroker.start(LITTLE_MEMORY)
const guarded = await guardedBroker({ identityFile: '/id.json' }, DiskWithIssuer)
const framesOf = (signer?: RequestSigner): Buffer[] => [
  sendFrames({ body: LARGE_BODY, ...(signer && { signer }) }),
]
const loads = [
  { name: 'no login', run: sending(open, LARGE_COUNT, framesOf()) },
  { name: 'signature', run: sending(guarded, LARGE_COUNT, framesOf(new RequestSigner(USER))) },
  {
    name: 'token',
    run: sending(guarded, LARGE_COUNT, framesOf(new RequestSigner(credentialsOfToken(await tokenOf('ann'))))),
  },
].map((load) => ({ ...load, runs: [] as number[] }))
for (let round = 0; round < ROUNDS; round++) for (const { run, runs } of loads) runs.push(await run())
const quartiles = loads.map(({ runs }) => runs.sort((one, other) => one - other)[ROUNDS / 4] ?? 0)
const sends = loads.map(({ name }, at) => [
  name,
  ...[1, quartiles[0] ?? 1].map((unit) => ((quartiles[at] ?? 0) / unit).toFixed(2)),
])
const tokens = await Promise.all(Array.from({ length: LOGIN_COUNT }, (_, at) => tokenOf(`user-${at}`)))
const logins = [
  [
    'password',
    ...(await loggingIn(
      guarded,
      tokens.map(() => USER.secretKey),
    )),
  ],
  ['token', ...(await loggingIn(guarded, tokens))],
]
process.stdout.write(
  `${table(['send of 1 KiB', 'CPU us', 'ratio'], sends)}\n${table(['login', 'CPU us', 'longest turn ms'], logins)}\n`,
)
await Promise.all([open.stop(), guarded.stop()])
