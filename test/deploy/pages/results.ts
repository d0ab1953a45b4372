import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type Result, stdoutOf } from '../programs.ts'
import { addressesAt, checkProtocols } from '../protocol-checks.ts'
import type { Scene } from '../scene.ts'
import type { Server } from '../server.ts'
import { rootIn } from '../traffic.ts'

/** @param here the machine of the comment */
type ResultCheck = (scene: Scene, here: Server, all: ReadonlyMap<string, Server>) => Promise<void>

/** What `<!-- run: check NAME -->` runs. */
export const RESULT_CHECKS: Readonly<Record<string, ResultCheck>> = {
  /** A broker without users, at the usual ports of this machine. */
  'each-protocol': (scene, { name, network }) =>
    checkProtocols(scene, {
      ...{ where: `on ${name}`, network },
      ...{ addresses: addressesAt('127.0.0.1'), kafkaBrokers: ['127.0.0.1:9092'] },
    }),
  'secured-server': checkSecuredServer,
  'three-machines': checkThreeMachines,
}

/** The table of the page, on another machine. */
async function checkSecuredServer(scene: Scene, { init, network, root }: Server): Promise<void> {
  const [host, password] = ['mq.example.com', 'typed-password']
  const exchanges = {
    shop: (user: string) => {
      const settings = `security.protocol=SASL_SSL ssl.ca.location=ca.pem sasl.mechanism=SCRAM-SHA-512 sasl.username=${user} sasl.password=${password}`
      const kcat = `kcat -b ${host}:9092 ${settings.replace(/\S+/g, '-X $&')}`
      return `echo hello | ${kcat} -P -t orders; ${kcat} -G shop -X auto.offset.reset=earliest -c 1 -q orders`
    },
    billing: (user: string) => {
      const login = `--cacert ca.pem -u amqps://${user}:${password}@${host}:5672`
      return `amqp-declare-queue ${login} -d -q invoices; amqp-publish ${login} -r invoices -b hello; amqp-consume ${login} -q invoices -c 1 cat`
    },
    sensor: (user: string) => {
      const login = `--cafile ca.pem -V 5 -q 1 -L mqtts://${user}:${password}@${host}:1883/home/door`
      return `mosquitto_pub ${login} -r -m hello; mosquitto_sub ${login} -C 1 -W 2`
    },
  }
  const shell = (script: string): Promise<Result> => init.exec(['timeout', '60', 'bash', '-ec', script])
  for (const [user, exchange] of Object.entries(exchanges))
    await scene.lab.check(`lets only ${user} use what the page grants to it`, async () => {
      assert.match(stdoutOf(await shell(exchange(user)), user), /hello/)
      const { output, status } = await shell(exchange(user === 'shop' ? 'sensor' : 'shop'))
      assert.notEqual(status, 0, output)
      assert.match(output, /authoriz|refused|denied/i)
      return ''
    })
  await checkProtocols(scene, {
    ...{ where: 'of the secured server', network, ca: join(root, 'root/ca.pem') },
    ...{ addresses: addressesAt(host), kafkaBrokers: [`${host}:9092`] },
    user: { accessKey: 'root', secretKey: 'change me' },
  })
}

async function checkThreeMachines(
  scene: Scene,
  here: Server,
  all: ReadonlyMap<string, Server>,
): Promise<void> {
  const server = (name: string): Server => all.get(name) ?? assert.fail(name)
  const [first, second, third] = [server('mq1'), server('mq2'), server('mq3')]
  const folder = join(here.root, 'root/cluster')
  await scene.lab.check('has sent the test alert of each broker', async () => {
    const alerts = readFileSync(join(server('chat.example.com').root, 'root/alerts'), 'utf8')
    assert.equal(new Set(alerts.match(/test alert from [\d.:]+/g)).size, 6, alerts)
    return ''
  })
  await second.systemd.service('ternmq').kill()
  await checkProtocols(scene, {
    ...{ where: 'at the restarted server, after a crash of another', network: here.network },
    ...{ user: rootIn(join(folder, 'broker.conf')), ca: join(folder, 'tls/ca.pem') },
    addresses: addressesAt(first.address),
    kafkaBrokers: [first, third].flatMap(({ address }) => [`${address}:9092`, `${address}:9093`]),
  })
  if (scene.isShort) return
  await scene.lab.check('returns from the backup of one server after the loss of all stores', async () => {
    const count = 'ternmq topic status orders --json'
    const ends = async (): Promise<number[]> =>
      JSON.parse(await here.run(count)).map(({ maxOffset }: { maxOffset: number }) => maxOffset)
    const before = await ends()
    assert.ok(before.length === 4 && before.some((end) => end > 0), `the ends of the partitions: ${before}`)
    await third.run('systemctl start ternmq-backup')
    for (const each of [first, second, third]) {
      await each.systemd.service('ternmq').kill()
      await each.run('rm -r /var/lib/ternmq')
    }
    const advice = await third.run(
      'ternmq restore /var/backups/ternmq --store-path-root-dir /var/lib/ternmq',
      'chown -R ternmq: /var/lib/ternmq',
    )
    assert.doesNotMatch(advice, /--shards/)
    for (const each of [first, second, third]) await each.run('systemctl start ternmq')
    const secret = String.raw`"$(sed -n 's/.*"secretKey":"\(.*\)"}/\1/p' cluster/broker.conf)"`
    const recover = 'ternmq cluster recover-catalogue --ignore-absent --yes'
    await eventually(() => here.run(`TERNMQ_ACCESS_KEY=inner TERNMQ_SECRET_KEY=${secret} ${recover}`))
    await eventually(() => here.run('ternmq check brokers --expect 6'))
    await eventually(async () => assert.deepEqual(await ends(), before))
    return `the partitions end at ${before.join(', ')} again`
  })
}
