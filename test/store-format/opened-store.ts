import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { type Client, connect, type ReceivedMessage } from '#ternmq/client/index.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { replaceByCopy } from './copied-store.ts'
import type { Ledger } from './ledger.ts'
import { ROOT } from './released-program.ts'
import { unpackStore } from './store-archive.ts'

/** Level `error` of pino. */
const ERROR_LEVEL = 50

/** Far more than reading takes if nothing is missing. */
const READ_MS_MAX = 30_000

/**
 * A copy of a packed store, opened by the program of this build. The clock of the program and of
 * the clients is shifted, so that windows and delays end at the expected time whenever the test
 * runs.
 */
export class OpenedStore {
  /** Client of the super user. */
  readonly client: Client
  /** `host:port` of the broker. */
  readonly broker: string
  readonly #namesrv: string
  readonly #server: ServerProcess
  readonly #clients: Client[]

  private constructor(parts: { server: ServerProcess; client: Client; namesrv: string; broker: string }) {
    this.client = parts.client
    this.broker = parts.broker
    this.#namesrv = parts.namesrv
    this.#server = parts.server
    this.#clients = [parts.client]
  }

  /**
   * @param folder folder of the archive
   * @param atMs time at which the program starts
   * @param isCopied opens the store of a slave that has copied this one
   */
  static async open(
    t: TestContext,
    {
      folder,
      archive,
      ledger,
      atMs,
      isCopied = false,
    }: { folder: URL; archive: string; ledger: Ledger; atMs: number; isCopied?: boolean },
  ): Promise<OpenedStore> {
    const dir = testFolder(t)
    const store = join(dir, 'store')
    unpackStore(readFileSync(new URL(archive, folder)), store)
    const file = join(dir, 'broker.conf')
    // keeps and accepts messages even if the disk of this machine is full
    const settings = {
      ...ledger.settings,
      // slaves do not copy settings that were changed at run time
      ...(isCopied && ledger.changedSettings),
      cleanFileForciblyEnable: 'false',
      diskSpaceWarningLevelRatio: '100',
    }
    const ports = { namesrvPort: '0', listenPort: '0', httpPort: '0' }
    const lines = Object.entries({ ...settings, ...ports, storePathRootDir: store })
    writeFileSync(file, lines.map(([name, value]) => `${name}=${value}\n`).join(''))

    const aheadMs = atMs - Date.now()
    const now = Date.now.bind(Date)
    t.mock.method(Date, 'now', () => now() + aheadMs)
    const shift = `const now = Date.now; Date.now = () => now() + ${aheadMs}`
    const nodeArgs = ['--import', `data:text/javascript,${encodeURIComponent(shift)}`]
    if (isCopied) await replaceByCopy(t, { file, nodeArgs, store })
    const server = new ServerProcess(t, ['start', '-c', file], { nodeArgs })
    const { clients, broker } = await server.logged('ready')
    const namesrv = String(clients).replace('NAMESRV_ADDR=', '')
    const { host, port } = broker as { host: string; port: number }
    const client = await connect({ namesrv, ...ROOT })
    return new OpenedStore({ server, client, namesrv, broker: `${host}:${port}` })
  }

  /** Returns a client for one of the store's users. */
  async connect(accessKey: string, secretKey: string): Promise<Client> {
    const client = await connect({ namesrv: this.#namesrv, accessKey, secretKey })
    this.#clients.push(client)
    return client
  }

  /**
   * Runs a command of the command line as super user.
   * @param files contents of files that the command reads, by path
   */
  async run<Output>(words: readonly string[], files: Readonly<Record<string, string>> = {}): Promise<Output> {
    const cli = new TestCli()
    cli.credentials = ROOT
    for (const [path, content] of Object.entries(files)) cli.files.set(path, content)
    return cli.json('-n', this.#namesrv, ...words)
  }

  /** Number of messages in a topic. */
  async countOf(topic: string): Promise<number> {
    const { admin } = this.client
    const queues = await admin.queues(topic)
    const counts = queues.map(
      async (queue) => (await admin.maxOffset(queue)) - (await admin.minOffset(queue)),
    )
    return (await Promise.all(counts)).reduce((sum, each) => sum + each, 0)
  }

  /** Returns all messages of the topics. */
  async messagesOf(...topics: readonly string[]): Promise<ReceivedMessage[]> {
    const queues = (await Promise.all(topics.map((topic) => this.client.admin.queues(topic)))).flat()
    const counts = await Promise.all(topics.map((topic) => this.countOf(topic)))
    const count = counts.reduce((sum, each) => sum + each, 0)
    await using reader = this.client.litePull({
      group: 'TOOLS_CONSUMER',
      from: 'earliest',
      autoCommit: false,
    })
    await reader.assign(queues)
    const messages: ReceivedMessage[] = []
    const signal = AbortSignal.timeout(READ_MS_MAX)
    while (messages.length < count) messages.push(...(await reader.pull({ signal })))
    return messages
  }

  /** Stops the program and checks that it logged no errors. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close({ drainMs: 1000 })))
    const { code, stdout, stderr } = await this.#server.stop('SIGTERM')
    const errors = stdout.split('\n').filter((line) => line !== '' && JSON.parse(line).level >= ERROR_LEVEL)
    assert.deepEqual({ code, stderr, errors }, { code: 0, stderr: '', errors: [] })
  }
}
