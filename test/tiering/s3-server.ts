import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { setPriority } from 'node:os'
import { join } from 'node:path'
import type { Bucket, BucketSettings } from '#ternmq/base/bucket.ts'
import { realBuckets } from '#ternmq/base/host/real/buckets/open-bucket.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import type { Clock } from '#ternmq/base/host.ts'
import { selfSigned } from '#ternmq/security/self-signed.ts'
import { CACHE, installFromConda } from '../harness/conda.ts'
import { eventually } from '../harness/eventually.ts'
import { accepts, freePorts, type Ports } from '../harness/free-ports.ts'
import { runTool } from '../harness/run-tool.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { type TestEnd, testFolder } from '../harness/test-end.ts'

export const S3_KINDS = ['versitygw', 'minio', 'garage'] as const
export type S3Kind = (typeof S3_KINDS)[number]
export const MINIO_KMS_KEY = 'test-key'

const VERSIONS = { versitygw: '1.8.0', minio: '2025.01.20.14.49.07', garage: '2.2.0' }
const BUCKET = 'ternmq'
const REGION = 'eu-test-1'
/** In the form that Garage requires. */
const [ACCESS_KEY, SECRET_KEY] = [`GK${'1a'.repeat(12)}`, '5e'.repeat(32)]

type Variables = Readonly<Record<string, string>>

export interface ClientOptions extends Partial<BucketSettings> {
  readonly folder?: string | undefined
  readonly variables?: Variables
  readonly clock?: Clock
}

/** Installs a server with Go or from conda-forge, unless the cache has it. Returns the path of its program. */
export async function installS3Server(kind: S3Kind): Promise<string> {
  const folder = join(CACHE, `${kind}-${VERSIONS[kind]}`)
  const program = join(folder, 'bin', kind)
  if (kind !== 'versitygw')
    await installFromConda(`${kind === 'minio' ? 'minio-server' : kind}=${VERSIONS[kind]}`, folder)
  else if (!existsSync(program)) {
    const module = `github.com/versity/versitygw/cmd/versitygw@v${VERSIONS[kind]}`
    await runTool('env', [`GOBIN=${join(folder, 'bin')}`, 'go', 'install', module], '.')
  }
  return program
}

/** A real S3 server with one empty bucket, on a free loopback port. MinIO has TLS and a KMS key. */
export class S3Server {
  readonly kind: S3Kind
  readonly endpoint: string
  /** With versitygw, each object is a file below it. */
  readonly bucketDir: string
  /** For a process that uses the server: keys, region, endpoint and CA. */
  readonly environment: Variables
  readonly #t: TestEnd
  readonly #dir: string
  readonly #ports: Ports
  readonly #program: string
  #process: ServerProcess | undefined

  private constructor(t: TestEnd, kind: S3Kind, program: string, ports: Ports) {
    t.after(() => this.kill())
    this.kind = kind
    this.#t = t
    this.#dir = testFolder(t)
    this.#ports = ports
    this.#program = program
    this.bucketDir = join(this.#dir, 'data', BUCKET)
    this.endpoint = `${kind === 'minio' ? 'https' : 'http'}://127.0.0.1:${ports.broker}`
    this.environment = {
      AWS_ACCESS_KEY_ID: ACCESS_KEY,
      AWS_SECRET_ACCESS_KEY: SECRET_KEY,
      AWS_REGION: REGION,
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_EC2_METADATA_DISABLED: 'true',
      ...(kind === 'minio' && { AWS_CA_BUNDLE: join(this.#dir, 'public.crt') }),
    }
  }

  /** The server is killed at the end of the test. */
  static async start(t: TestEnd, kind: S3Kind = 'versitygw'): Promise<S3Server> {
    const server = new S3Server(t, kind, await installS3Server(kind), await freePorts())
    if (kind === 'minio') await server.#writeCertificate()
    if (kind === 'garage') await server.#setUpGarage()
    else {
      await mkdir(server.bucketDir, { recursive: true })
      await server.start()
    }
    const bucket = server.open()
    await eventually(() => bucket.list(''), { what: `the bucket of ${kind}` })
    return server
  }

  /** A value for `tieredStoreUrl`, with an unused prefix. */
  newUrl(): string {
    return `s3://${BUCKET}/${randomBytes(6).toString('hex')}`
  }

  /** A client, which is closed at the end of the test. */
  open({ folder, variables, clock = new RealClock(), ...settings }: ClientOptions = {}): Bucket {
    const open = realBuckets({ ...this.environment, ...variables }, { clock, random: new RealRandom() })
    const defaults = { endpoint: '', region: '', addressing: 'auto', encryption: '', kmsKeyId: '' } as const
    const bucket = open({ url: this.newUrl(), ...defaults, ...settings }, folder)
    this.#t.after(() => bucket.close())
    return bucket
  }

  /** Starts the server again after `kill`, with the same port and objects. */
  async start(): Promise<void> {
    const [address, data] = [`127.0.0.1:${this.#ports.broker}`, join(this.#dir, 'data')]
    const args = {
      versitygw: ['--quiet', '--keep-alive', '--port', address, '--region', REGION, 'posix', data],
      minio: ['server', '--address', address, '--certs-dir', this.#dir, data],
      garage: ['-c', 'garage.toml', 'server'],
    }
    const environment = {
      HOME: this.#dir,
      AWS_EC2_METADATA_DISABLED: 'true',
      ROOT_ACCESS_KEY: ACCESS_KEY,
      ROOT_SECRET_KEY: SECRET_KEY,
      MINIO_ROOT_USER: ACCESS_KEY,
      MINIO_ROOT_PASSWORD: SECRET_KEY,
      MINIO_SITE_REGION: REGION,
      MINIO_KMS_SECRET_KEY: `${MINIO_KMS_KEY}:${Buffer.alloc(32, 7).toString('base64')}`,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
    }
    const options = { argv: [this.#program], cwd: this.#dir, logPath: join(this.#dir, 'log'), environment }
    this.#process = new ServerProcess(this.#t, args[this.kind], options)
    await this.#process.reached(() => accepts(this.#ports.broker), 'listening')
  }

  async kill(): Promise<void> {
    await this.#process?.stop('SIGKILL')
  }

  /** Lets other processes go first, as if this server had its own machine. Linux has a priority for each thread. */
  lowerPriority(): void {
    for (const thread of readdirSync(`/proc/${this.#process?.pid}/task`)) setPriority(Number(thread), 19)
  }

  /** After `SIGSTOP`, the server accepts connections and does not respond. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#process?.signal(signal)
  }

  async #writeCertificate(): Promise<void> {
    const [fromMs, untilMs] = [Date.now() - 60_000, Date.now() + 86_400_000]
    const pem = selfSigned({ names: ['127.0.0.1'], fromMs, untilMs, serial: randomBytes(8) })
    const keyAt = pem.lastIndexOf('-----BEGIN')
    await writeFile(join(this.#dir, 'public.crt'), pem.slice(0, keyAt))
    await writeFile(join(this.#dir, 'private.key'), pem.slice(keyAt))
  }

  async #setUpGarage(): Promise<void> {
    const config = `metadata_dir = "meta"
      data_dir = "data"
      replication_factor = 1
      rpc_bind_addr = "127.0.0.1:${this.#ports.spare}"
      rpc_public_addr = "127.0.0.1:${this.#ports.spare}"
      rpc_secret = "${SECRET_KEY}"
      [s3_api]
      s3_region = "${REGION}"
      api_bind_addr = "127.0.0.1:${this.#ports.broker}"`
    await writeFile(join(this.#dir, 'garage.toml'), config)
    await this.start()
    const garage = (words: string): Promise<string> =>
      runTool(this.#program, ['-c', 'garage.toml', ...words.split(' ')], this.#dir)
    await garage(`layout assign -z test -c 10G ${(await garage('node id -q')).slice(0, 16)}`)
    await garage('layout apply --version 1')
    await garage(`key import --yes ${ACCESS_KEY} ${SECRET_KEY}`)
    await garage(`bucket create ${BUCKET}`)
    await garage(`bucket allow --read --write ${BUCKET} --key ${ACCESS_KEY}`)
  }
}
