// A cluster with the problems of a web shop, for the browser tests and their screenshots.
import { type Client, connect } from '#ternmq/client/index.ts'
import { TestCli } from '../harness/test-cli.ts'
import { Brokers, ROOT } from './scene/brokers.ts'
import { addManyTopics } from './scene/many-topics.ts'
import { addOddText } from './scene/odd-text.ts'
import { addOrders } from './scene/orders.ts'
import { Shop } from './scene/shop.ts'
import { addAuditTrail, addClicks, addEmails, addPayments } from './scene/side-topics.ts'

export interface SceneOptions {
  /** `large` adds 10,000 topics with 50,000 queues, and 500 groups. */
  readonly size: 'small' | 'large'
  /** More settings for all brokers. */
  readonly settings?: Readonly<Record<string, string>>
}

export interface Scene {
  /** HTTP port of broker-a, without a slash at the end. */
  readonly url: string
  /** HTTP port of broker-b. */
  readonly otherUrl: string
  readonly namesrv: string
  /** Address of the slave of broker-a, which is behind. */
  readonly slave: string
  /** The super user. */
  readonly user: string
  readonly secret: string
  /** A client of the super user. */
  readonly client: Client
  /**
   * Runs a command as the super user, with `--json`.
   * @throws Error when the command fails
   */
  ternmq<Result = unknown>(...words: readonly string[]): Promise<Result>
  /** Number of messages that the group `ledger` has handled since the scene was ready. */
  ledgerConsumed(): number
  /** Ends the slave's lag for the rest of the scene. Before that, changes of users miss the slave. */
  catchUpSlave(): Promise<void>
  stop(): Promise<void>
}

const TOPICS = ['orders', 'payments', 'clicks', 'emails', 'audit-trail', 'odd-text']

/** Starts the brokers as processes, and their clients in this one. */
export async function startScene({ size, settings = {} }: SceneOptions): Promise<Scene> {
  const brokers = new Brokers(settings)
  let shop: Shop | undefined
  const stop = async (): Promise<void> => {
    try {
      await shop?.close()
    } finally {
      await brokers.stop()
    }
  }
  try {
    const { namesrv, otherUrl, slave, url } = await brokers.start()
    shop = new Shop(await connect({ namesrv, ...ROOT }))
    const cli = new TestCli({ namesrv })
    cli.credentials = ROOT
    const ternmq = <Result>(...words: readonly string[]): Promise<Result> => cli.json<Result>(...words)
    const isSlaveInSync = async (): Promise<boolean | undefined> => {
      const rows = await cli.rows<{ address: string; isInSync?: boolean }>('broker', 'replication')
      return rows.find(({ address }) => address === slave)?.isInSync
    }

    await shop.createTopics(TOPICS)
    await shop.until(async () => (await isSlaveInSync()) === true)
    brokers.slowDownSlave()
    const [ledgerConsumed] = await Promise.all([
      addPayments(shop),
      addOrders(shop),
      addClicks(shop),
      addEmails(shop),
      addAuditTrail(shop),
      addOddText(shop),
    ])
    if (size === 'large') await addManyTopics(shop)
    await shop.until(async () => (await isSlaveInSync()) === false)

    const catchUpSlave = async (): Promise<void> => {
      brokers.speedUpSlave()
      await shop?.until(async () => (await isSlaveInSync()) === true)
    }
    const { accessKey: user, secretKey: secret } = ROOT
    return {
      url,
      otherUrl,
      namesrv,
      slave,
      user,
      secret,
      client: shop.client,
      ternmq,
      ledgerConsumed,
      catchUpSlave,
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
