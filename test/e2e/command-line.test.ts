import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { connect } from '#ternmq/client/index.ts'
import { nouns } from '#ternmq/server/commands.ts'
import { flagName } from '#ternmq/server/config/config.ts'
import { settingNames, settingOf } from '#ternmq/server/config/settings.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

/** Returns a port that is in use until the end of the test. */
async function takenPort(t: TestContext): Promise<string> {
  const server = createServer()
  t.after(() => server.close())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  return typeof address === 'object' && address ? String(address.port) : assert.fail()
}

/** Returns the help that a command prints. */
async function helpOf(t: TestContext, args: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await new ServerProcess(t, [...args]).ended
  assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
  return stdout
}

/** Flags of a help page, such as `--listen-port`. */
function flagsIn(help: string): string[] {
  return [...help.matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag = '']) => flag)
}

describe('help', () => {
  for (const [name, count] of Object.entries({ start: 39, namesrv: 10, broker: 38 })) {
    it(`of ternmq ${name} shows ${count} settings, and all with --help-all`, async (t) => {
      const help = await helpOf(t, [name, '--help'])
      assert.equal(await helpOf(t, [name, '-h']), help)
      const main = flagsIn(help).filter((flag) => isSettingFlag(flag))
      assert.equal(main.length, count)
      if (name !== 'start') assert.match(help, /\n\nCommands:\n.*\n {2}set .*\n\nOptions:\n/s)
      assert.match(help, /^Store:\n {2}--store-path-root-dir/m)
      assert.match(help, /\(default 127\.0\.0\.1\)/)
      assert.match(help, /\n--help-all shows all \d+ settings\.\n$/)
      assert.equal(help.split('--help-all').length, 2, 'mentioned once')
      const all = flagsIn(await helpOf(t, [name, '--help-all'])).filter((flag) => isSettingFlag(flag))
      assert.deepEqual(
        all,
        settingNames.filter((each) => !settingOf(each).isSecret).map((each) => `--${flagName(each)}`),
      )
    })
  }

  it('of ternmq lists all nouns below their headings, also those that start a server [sweep]', async (t) => {
    const help = await helpOf(t, ['help', 'all'])
    assert.match(help, /RocketMQ, Kafka, RabbitMQ, ActiveMQ and MQTT/)
    const groups = new Map(
      help.split(/\n\n/).map((group) => {
        const [heading = '', ...lines] = group.split('\n')
        return [heading, lines.flatMap((line) => /^ {2}([\w-]+)/.exec(line)?.[1] ?? [])]
      }),
    )
    assert.deepEqual(groups.get('Servers:'), [
      'start',
      'namesrv',
      'broker',
      'mqshutdown',
      'dashboard',
      'mcp',
      'demo',
    ])
    const listed = [...(groups.get('Cluster commands:') ?? []), ...(groups.get('RocketMQ only:') ?? [])]
    assert.deepEqual(
      listed,
      Object.keys(nouns).flatMap((noun) => (noun === 'acl' ? [noun, 'user'] : noun)),
    )
    assert(groups.get('Shortcuts:')?.includes('doctor'))
    assert.match(help, /\nternmq --help-all shows all settings/)
    assert.equal(await helpOf(t, ['--help-all']), await helpOf(t, ['start', '--help-all']))
  })
})

function isSettingFlag(flag: string): boolean {
  return settingNames.some((name) => `--${flagName(name)}` === flag)
}

describe('ternmq start', () => {
  it('logs its addresses, serves health checks, locks its store, and stops on SIGTERM [sweep]', async (t) => {
    const dir = testFolder(t)
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', dir]
    const server = new ServerProcess(t, args)
    const { clients, http, store } = await server.logged('ready')
    assert.match(String(clients), /^NAMESRV_ADDR=127\.0\.0\.1:\d+$/)
    assert.equal(store, dir)
    const { port } = http as { port: number }
    const answer = await fetch(`http://127.0.0.1:${port}/readyz`)
    assert.deepEqual(await answer.json(), { status: 'ready' })

    const second = await new ServerProcess(t, args).ended
    assert.equal(second.code, 1)
    assert.match(
      second.stderr,
      /^ternmq: \S+lock is locked by process \d+ .*on host \S+ since .+ UTC\. Stop that process, or choose another folder with --store-path-root-dir\n$/,
    )
    const { code, stderr } = await server.stop('SIGTERM')
    assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
    await server.logged('stopped')
  })

  it('recognises non-ASCII characters in invalid values', async (t) => {
    const { code, stderr } = await new ServerProcess(t, ['start', '--store-path-root-dir', '“/shop”']).ended
    assert.equal(code, 1)
    assert.match(stderr, /typographic quotes/)
  })

  it('prints its addresses as text on a terminal [sweep]', async (t) => {
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), '--log-format', 'text']
    const server = new ServerProcess(t, args)
    await server.printed(/Ctrl\+C/)
    assert.match(server.stdout, /TernMQ \S+ is ready \(\d+ ms\)\n {2}NameServer {2}127\.0\.0\.1:\d+\n/)
    // npm forwards Ctrl+C, which the process has also received from the terminal
    const ended = server.stop('SIGINT')
    void server.stop('SIGTERM')
    assert.equal((await ended).code, 0)
  })

  it('survives the end of a session, as servers that were started with nohup do [sweep]', async (t) => {
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t)]
    const server = new ServerProcess(t, args)
    const { http } = await server.logged('ready')
    server.signal('SIGHUP')
    const { port } = http as { port: number }
    for (let i = 0; i < 3; i++) assert.equal((await fetch(`http://127.0.0.1:${port}/readyz`)).status, 200)
    assert.equal((await server.stop('SIGTERM')).code, 0)
  })

  it('prints settings that it can read again [sweep]', async (t) => {
    const dir = testFolder(t)
    const file = join(dir, 'broker.conf')
    const print = async (): Promise<string> => {
      const { code, stdout } = await new ServerProcess(t, ['start', '-c', file, '--print-config']).ended
      assert.equal(code, 0)
      return stdout
    }
    writeFileSync(file, 'storePathRootDir=data\\\\störe\nnote\\ 1=a\\tb\n')
    const printed = await print()
    assert.match(printed, /^storePathRootDir=data\\\\störe$/m)
    assert.match(printed, /^note\\ 1=a\\tb$/m)
    writeFileSync(file, printed)
    assert.equal(await print(), printed)
  })

  it('reports a port that is in use, with its setting [sweep]', async (t) => {
    const port = await takenPort(t)
    const dir = testFolder(t)
    for (const flag of ['--namesrv-port', '--http-port']) {
      const args = ['start', ...FREE_PORTS, flag, port, '--store-path-root-dir', dir]
      const { code, stderr } = await new ServerProcess(t, args).ended
      assert.equal(code, 1)
      assert.match(stderr, new RegExp(`^ternmq: port ${port} on 127.0.0.1 is in use, .* ${flag}\n$`))
    }
  })

  it('reports a store that cannot be read', async (t) => {
    const dir = testFolder(t)
    mkdirSync(join(dir, 'config'))
    writeFileSync(join(dir, 'config', 'topics.json'), 'not JSON')
    const { code, stderr } = await new ServerProcess(t, [
      'start',
      ...FREE_PORTS,
      '--store-path-root-dir',
      dir,
    ]).ended
    assert.equal(code, 1)
    assert.match(stderr, /^ternmq: \S+topics\.json cannot be read: .*restore the file.*\n$/)
  })

  it('refuses an unknown flag with exit code 2', async (t) => {
    const { code, stderr } = await new ServerProcess(t, ['start', '--listen-prt', '1']).ended
    assert.equal(code, 2)
    assert.match(stderr, /unknown option '--listen-prt'\n\(Did you mean --listen-port/)
  })

  for (const [words, cause] of [
    ['start --alert-webhook-url=http://localhost/s3cret', /is a secret.*TERNMQ_ALERT_WEBHOOK_URL/],
    ["topic list --secret-kye=a'\ns3cret", /unknown option '--secret-kye=\.\.\.'\n/],
    ['mqadmin createUser --pasword=s3cret', /unknown flag --pasword=\.\.\./],
  ] as const)
    it(`does not repeat the value in ${words.split('=')[0]}=VALUE`, async (t) => {
      const { code, stderr } = await new ServerProcess(t, words.split(' ')).ended
      assert.equal(code, 2)
      assert.match(stderr, cause)
      assert.doesNotMatch(stderr, /s3cret/)
    })

  it('shows a line break in a wrong argument as an escape', async (t) => {
    const { stderr } = await new ServerProcess(t, ['topic', 'x\nFORGED']).ended
    assert.match(stderr, /x\\nFORGED/)
  })

  const refused: [string, string[], Record<string, string>, RegExp][] = [
    ['an invalid value', ['--listen-port', '70000'], {}, /listenPort must be an integer .*--listen-port/],
    ['an invalid variable', [], { TERNMQ_LISTEN_PORT: 'x' }, /listenPort must be .*TERNMQ_LISTEN_PORT/],
    ['a missing settings file', ['-c', '/nowhere/x.conf'], {}, /\/nowhere\/x\.conf does not exist/],
    ['an address that other machines can reach', ['--bind-address', '0.0.0.0'], {}, /add --insecure-open/],
  ]
  for (const [what, args, environment, message] of refused) {
    it(`refuses ${what}`, async (t) => {
      const { code, stderr } = await new ServerProcess(t, ['start', ...args], { environment }).ended
      assert.equal(code, 1)
      assert.match(stderr, message)
    })
  }

  it('prints the required version with an old Node.js', async (t) => {
    const old = 'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"18.20.8"})'
    const { code, stderr } = await new ServerProcess(t, ['start'], { nodeArgs: ['--import', old] }).ended
    assert.equal(code, 1)
    assert.equal(stderr, 'ternmq: Node.js 18.20.8 is too old: install 20.19 or newer\n')
  })
})

describe('ternmq namesrv and ternmq broker', () => {
  it('start separately and connect, with a broker.conf, YAML and environment variables [sweep]', async (t) => {
    const dir = testFolder(t)
    const yaml = join(dir, 'namesrv.yaml')
    writeFileSync(yaml, `namesrvPort: 0\nstorePathRootDir: ${dir}/namesrv\n`)
    const namesrv = new ServerProcess(t, ['namesrv', '-c', yaml])
    const { clients } = await namesrv.logged('ready')
    const address = String(clients).replace('NAMESRV_ADDR=', '')

    const conf = join(dir, 'broker.conf')
    writeFileSync(
      conf,
      `# as RocketMQ has it\nbrokerClusterName = c1\nlistenPort=0\nflushCommitLogLeastPages=4\nstorePathRootDir=${dir}/store\n`,
    )
    const environment = { TERNMQ_BROKER_NAME: 'broker-of-env' }
    const broker = new ServerProcess(t, ['broker', '-c', conf, '-n', address], { environment })
    await broker.logged('ready')
    const { unknown } = await broker.logged(`ignored unknown settings in ${conf}: flushCommitLogLeastPages`)
    assert.deepEqual(unknown, ['flushCommitLogLeastPages'])

    const client = await connect({ namesrv: address })
    t.after(() => client.close())
    const { status, queue } = await client.producer().send({ topic: 'first', body: 'hello' })
    assert.equal(status, 'SEND_OK')
    assert.equal(queue.brokerName, 'broker-of-env')
    await client.close()
    assert.equal((await broker.stop('SIGTERM')).code, 0)
    assert.equal((await namesrv.stop('SIGTERM')).code, 0)
  })

  it('say that no NameServer has the broker, until one has [sweep]', async (t) => {
    const dir = testFolder(t)
    const { broker: listen, http, namesrv: port } = await freePorts()
    const at = ['--listen-port', String(listen), '--http-port', String(http), '--grpc-server-port', '0']
    const broker = new ServerProcess(t, [
      ...['broker', '-n', `127.0.0.1:${port}`, ...at, '--store-path-root-dir', join(dir, 'store')],
    ])
    const { registrationProblem } = await broker.logged('started, but not registered')
    assert.match(
      String(registrationProblem),
      /not registered with any NameServer.*could not connect .*ECONNREFUSED/,
    )
    const ask = (): Promise<Response> => fetch(`http://127.0.0.1:${http}/readyz`)
    const answer = await ask()
    assert.deepEqual(
      [answer.status, await answer.json()],
      [503, { status: 'not ready', reason: registrationProblem }],
    )
    const folder = ['--store-path-root-dir', join(dir, 'namesrv')]
    const namesrv = new ServerProcess(t, ['namesrv', '--namesrv-port', String(port), ...folder])
    await until(async () => (await ask()).status === 200)
    assert.equal((await broker.logged('ready')).registrationProblem, undefined)
    // clients still have its routes
    await namesrv.stop('SIGTERM')
    assert.equal((await ask()).status, 200)
  })

  it('accept settings as name=value, as in the start commands of RocketMQ', async (t) => {
    const words = ['autoCreateTopicEnable=false', 'noSuchSetting=1']
    const { code, stderr, stdout } = await new ServerProcess(t, ['mqbroker', '-p', ...words]).ended
    assert.equal(code, 0)
    assert.match(stdout, /^autoCreateTopicEnable=false$/m)
    assert.match(stderr, /^ternmq: ignored noSuchSetting=\.\.\.: unknown setting$/m)
  })

  it('refuse name=value if a settings file may not have it either [sweep]', async (t) => {
    for (const [word, message] of [
      ['enableControllerMode=true', /^ternmq: enableControllerMode=true is not supported: .*Set brokerRole/],
      ['storeType=defaultRocksDB', /^ternmq: storeType=defaultRocksDB is not supported/],
      [
        'storePathRootdir=/shop',
        /^ternmq: unknown setting storePathRootdir: did you mean storePathRootDir\?/,
      ],
    ] as const) {
      const { code, stderr } = await new ServerProcess(t, ['mqbroker', '-p', word]).ended
      assert.equal(code, 1, word)
      assert.match(stderr, message)
      assert.match(stderr, /\(given on the command line\)$/m)
    }
  })

  it('accept all names of a settings file in name=value [sweep]', async (t) => {
    const words = ['mapedFileSizeCommitLog=1048576', 'tls.server.mode=disabled', 'enableControllerMode=false']
    const { code, stdout } = await new ServerProcess(t, ['mqbroker', '-p', ...words]).ended
    assert.equal(code, 0)
    assert.match(stdout, /^mappedFileSizeCommitLog=1048576$/m)
    assert.match(stdout, /^tlsServerMode=disabled$/m)
  })

  it('explain how to stop them', async (t) => {
    const { code, stderr } = await new ServerProcess(t, ['stop']).ended
    assert.equal(code, 2)
    assert.match(stderr, /press Ctrl\+C .*kill PID.*mqshutdown broker/)
  })

  it('accept -m and --enable-proxy of RocketMQ', async (t) => {
    const { code, stderr, stdout } = await new ServerProcess(t, ['mqbroker', '-m', '--enable-proxy']).ended
    assert.equal(code, 0)
    assert.match(stdout, /^flushDiskType=ASYNC_FLUSH$/m)
    assert.doesNotMatch(stdout, /mappedFileSize/)
    assert.equal(stderr, '')
  })

  it('print the resulting settings [sweep]', async (t) => {
    const { code, stdout } = await new ServerProcess(t, ['broker', '-p', '--broker-name', 'b7']).ended
    assert.equal(code, 0)
    assert.match(stdout, /^brokerName=b7$/m)
    assert.match(stdout, /^flushDiskType=ASYNC_FLUSH$/m)
  })
})

describe('ternmq export', () => {
  it('writes to a file without a folder in its name [sweep]', async (t) => {
    const cwd = testFolder(t)
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', join(cwd, 'data')]
    const { clients } = await new ServerProcess(t, args).logged('ready', 'clients')
    const namesrv = String(clients).replace('NAMESRV_ADDR=', '')
    const { code } = await new ServerProcess(t, ['-n', namesrv, 'export', '--file', 'topics.yaml'], { cwd })
      .ended
    assert.equal(code, 0)
    assert.deepEqual(readdirSync(cwd).sort(), ['data', 'topics.yaml'])
  })
})

it('a store that a start creates is hidden from git, but not a folder of the user [sweep]', async (t) => {
  const [own, created] = [testFolder(t), join(testFolder(t), 'data')]
  for (const dir of [own, created]) {
    const server = new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', dir])
    await server.logged('ready', 'clients')
    await server.stop('SIGTERM')
  }
  assert.equal(readFileSync(join(created, '.gitignore'), 'utf8'), '*\n')
  assert(!readdirSync(own).includes('.gitignore'))
})
