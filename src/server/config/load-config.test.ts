import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { silentLog, testHost } from '../../store/test-kit/test-store.ts'
import { loadConfig } from './load-config.ts'
import type { Config } from './settings.ts'

const dir = mkdtempSync(join(tmpdir(), 'ternmq-settings-'))
after(() => rmSync(dir, { recursive: true }))

/** Reads a settings file. `folders` exist on the disk. */
async function read(
  content: string | Buffer,
  { name = 'broker.conf', folders = [] as string[], flags = {}, platform = 'linux', fileBytes = 0 } = {},
): Promise<Config> {
  const file = join(dir, name)
  writeFileSync(file, content)
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  for (const folder of folders) disk.mkdirSync(folder)
  if (fileBytes > 0) {
    disk.mkdirSync('./data/commitlog')
    disk.openSync(`./data/commitlog/${'0'.repeat(20)}`, 'create').truncateSync(fileBytes)
  }
  const line = { flags, file, isInsecureOpen: false, environment: {}, platform }
  const config = await loadConfig(testHost(disk), line)
  return config.values
}

describe('A settings file', () => {
  it('may have quotes around values', async () => {
    const values = await read(`storePathRootDir="/shop store"\nlistenPort='10915'\nbrokerIP1="127.0.0.1"\n`)
    assert.deepEqual(
      [values.storePathRootDir, values.listenPort, values.brokerIP1],
      ['/shop store', 10_915, '127.0.0.1'],
    )
  })

  it('gives the same secret however it is written', async () => {
    const secret = 'a long random text'
    for (const value of [secret, `"${secret}"`, `'${secret}'`, ` "${secret}" `]) {
      assert.equal((await read(`haSecret=${value}\n`)).haSecret, secret, value)
      assert.equal((await read(`haSecret: ${value}\n`, { name: 'broker.yaml' })).haSecret, secret, value)
    }
    for (const digits of ['12e5', '0x1F', '+7', '12345678901234567890', 'True'])
      assert.equal((await read(`haSecret: ${digits}\n`, { name: 'broker.yaml' })).haSecret, digits)
    const user = '{"username":"root","password":"x"}'
    assert.equal((await read(`initAuthenticationUser='${user}'\n`)).initAuthenticationUser, user)
    assert.equal((await read(`initAuthenticationUser=${user}\n`)).initAuthenticationUser, user)
  })

  it('is refused if two listeners have the same port, or a host has a port', async () => {
    await assert.rejects(read('listenPort=10920\nhaListenPort=10920\n'), {
      message: 'listenPort and haListenPort are both 10920: choose another port for one',
    })
    for (const line of ['brokerIP2=10.0.0.1:10911', 'haRocketmqPeers=10.0.0.0/8', 'haRocketmqPeers=a:10911'])
      await assert.rejects(read(`${line}\n`), /without (a port|ports)/, line)
    await assert.rejects(read('haMasterAddress=http://10.0.0.1:10912\n'), /must be host:port/)
    const hosts = '10.0.0.1;broker-b, ::1'
    assert.equal((await read(`haRocketmqPeers=${hosts}\nbrokerIP1=::1\n`)).haRocketmqPeers, hosts)
  })

  it('gets a warning if NAMESRV_ADDR replaces its NameServers', async () => {
    const file = join(dir, 'namesrv.conf')
    writeFileSync(file, 'namesrvAddr=10.0.0.1:9876\n')
    const warnings: string[] = []
    const log = { ...silentLog, warn: (_fields: object, text: string) => warnings.push(text) }
    const host = { ...testHost(), log }
    for (const environment of [{ NAMESRV_ADDR: '10.0.0.2:9876' }, { NAMESRV_ADDR: '10.0.0.1:9876' }, {}])
      await loadConfig(host, { flags: {}, file, isInsecureOpen: false, environment, platform: 'linux' })
    assert.equal(warnings.length, 1, warnings.join('\n'))
    assert.match(
      warnings[0] ?? '',
      /10\.0\.0\.2:9876 of the environment variable NAMESRV_ADDR, not 10\.0\.0\.1/,
    )
  })

  it('may have export statements, as for shells', async () => {
    const values = await read('export storePathRootDir=/shop\nexport listenPort = "10915"\n')
    assert.deepEqual([values.storePathRootDir, values.listenPort], ['/shop', 10_915])
  })

  const refused: [string, RegExp][] = [
    [
      'storePathRootDir=/shop # messages',
      /storePathRootDir is "\/shop # messages": comments must be on their own line/,
    ],
    ['storePathCommitLog=\x24{storePathRootDir}/commitlog', /variables are not replaced/],
    ['storePathRootDir=$HOME/store', /variables are not replaced/],
    ['storePathRootDir=%USERPROFILE%/store', /variables are not replaced/],
    ['storePathRootDir=~/store', /~ is replaced by shells only/],
    ['storePathRootDir="/shop', /quotes must be around/],
    ['storePathRootDir=C:\\data\\store', /is "C:\\data\\store": a single backslash is removed/],
    ['storePathRootDir=C:\\temp', /a single backslash is removed/],
    ['storePathRootDir=/shop;', /remove the ;/],
    ['storePathRootDir=/shop // messages', /comments must be on their own line/],
    ['storePathRootDir=/shop ; messages', /comments must be on their own line/],
    ['storePathRootDir=“/shop”', /typographic quotes/],
    ['storePathRootDir=@STORE@/shop', /placeholders/],
    ['storePathRootDir=/data/<name>/shop', /placeholders/],
    ['storePathRootDir=file:///shop', /not a URL/],
    ['storePathRootDir=false', /it must be a path/],
    ['storePathRootDir={{ store.dir }}', /placeholders are not replaced/],
    ['storePathRootDir=<folder>', /placeholders are not replaced/],
    ['storePathRootDir=/shop,/more', /only one folder.*storePathCommitLog/],
    ['storePathRootDir=null', /looks like a missing value/],
    ['brokerIP1=undefined', /looks like a missing value/],
    [
      'storePathRootdir=/shop',
      /^unknown setting storePathRootdir: did you mean storePathRootDir\? \(given in .*broker\.conf/,
    ],
    ['store-path-commit-log=/shop', /did you mean storePathCommitLog/],
    ['rocketmq.storePathRootDir=/shop', /did you mean storePathRootDir/],
    ['storePathRootDir=[/shop]', /placeholders/],
    ['storePathRootDir=/shop/@project.name@', /placeholders/],
    ['storePathRootDir=/shop\u200B', /invisible character/],
    ['brokerIP1=\x24{POD_IP}', /brokerIP1 .* variables are not replaced/],
    ['listenPort=10911 # the port', /comments must be on their own line/],
  ]
  for (const [line, message] of refused) {
    it(`is refused for ${line}`, async () => {
      await assert.rejects(read(`${line}\n`), { kind: 'badSetting', message })
    })
  }

  it('may name unusual folders that exist, or that a flag allows', async () => {
    const line = 'storePathRootDir=/shop # messages\n'
    assert.equal((await read(line, { folders: ['/shop # messages'] })).storePathRootDir, '/shop # messages')
    const flags = { acceptOddPaths: 'true' }
    assert.equal((await read(line, { flags })).storePathRootDir, '/shop # messages')
    const quoted = 'storePathRootDir="/shop"\n'
    assert.equal((await read(quoted, { folders: ['"/shop"'] })).storePathRootDir, '"/shop"')
    await assert.rejects(read(quoted, { folders: ['"/shop"', '/shop'] }), { message: /both exist/ })
    await assert.rejects(read(line, { folders: ['/shop # messages', '/shop'] }), {
      message: /both exist/,
    })
  })

  it('treats # as a comment if the folder before it exists', async () => {
    const line = 'storePathRootDir=/shop#data\n'
    assert.equal((await read(line)).storePathRootDir, '/shop#data')
    assert.equal((await read(line, { folders: ['/shop', '/shop#data'] })).storePathRootDir, '/shop#data')
    await assert.rejects(read(line, { folders: ['/shop'] }), {
      message: /\/shop exists, so this looks like a comment/,
    })
  })

  it('reports the folder that RocketMQ has created for non-ASCII letters', async () => {
    const line = 'storePathRootDir=/dätä\n'
    const inJava = '/dÃ¤tÃ¤'
    await assert.rejects(read(line, { folders: [inJava] }), { message: /has used the folder "\/dÃ¤tÃ¤"/ })
    for (const folders of [[], [inJava, '/dätä']])
      assert.equal((await read(line, { folders })).storePathRootDir, '/dätä')
  })

  it('may have escaped backslashes and separators', async () => {
    const values = await read('storePathRootDir=data\\\\store\nnamesrvAddr=a\\:9876\n')
    assert.deepEqual([values.storePathRootDir, values.namesrvAddr], ['data\\store', 'a:9876'])
  })

  it('may name a drive on Windows only, with backslashes as Windows or as Java writes them', async () => {
    for (const path of ['C\\:\\\\data\\\\new', 'C:/data/new']) {
      const reading = read(`storePathRootDir=${path}\n`)
      await assert.rejects(reading, { message: /drives exist on Windows only/ })
    }
    const platform = 'win32'
    for (const path of [
      'C\\:\\\\data\\\\new',
      'C:/data/new',
      'C:\\data\\new',
      'C\\:\\data\\new',
      'C:\\\\data\\new',
      '"C:\\data\\new"',
    ]) {
      const values = await read(`storePathRootDir=${path}\nlistenPort=10915\n`, { platform })
      assert.deepEqual([values.storePathRootDir, values.listenPort], ['C:/data/new', 10_915], path)
    }
    const shared = await read('storePathRootDir=\\\\files\\users\\new\n', { platform })
    assert.equal(shared.storePathRootDir, '//files/users/new')
    const flags = { storePathCommitLog: 'D:\\a,E:\\b' }
    assert.equal((await read('', { platform, flags })).storePathCommitLog, 'D:/a,E:/b')
    for (const path of ['C:\\data\\', 'C:\\\\data\\'])
      await assert.rejects(read(`storePathRootDir=${path}\nlistenPort=10915\n`, { platform }), {
        message: /the \\ at its end joins the next line/,
      })
  })

  it('means 127.0.0.1 by localhost, also where that is ::1', async () => {
    assert.equal((await read('bindAddress=localhost\n')).bindAddress, '127.0.0.1')
  })

  it('has smaller files by default on Windows, unless a store has others', async () => {
    const sizeOf = async (content: string, options = {}): Promise<number[]> => {
      const values = await read(content, options)
      return [values.mappedFileSizeCommitLog, values.maxIndexNum]
    }
    const [large, small] = [
      [2 ** 30, 20_000_000],
      [2 ** 27, 1_000_000],
    ]
    assert.deepEqual(await sizeOf(''), large)
    assert.deepEqual(await sizeOf('', { platform: 'win32' }), small)
    assert.deepEqual(await sizeOf('', { platform: 'win32', fileBytes: 2 ** 27 }), small)
    assert.deepEqual(await sizeOf('', { platform: 'win32', fileBytes: 2 ** 30 }), large)
    assert.deepEqual(await sizeOf('maxIndexNum=20000000', { platform: 'win32' }), large)
  })

  it('ignores a YAML key without a value', async () => {
    const yaml = 'brokerIP1:\nstorePathRootDir:\nbrokerName: ~\nlistenPort: 10915\n'
    const values = await read(yaml, { name: 'broker.yaml' })
    const { brokerIP1, storePathRootDir, brokerName, listenPort } = values
    assert.deepEqual(
      [brokerIP1, storePathRootDir, brokerName, listenPort],
      ['', './data', 'broker-a', 10_915],
    )
  })

  it('may have any encoding, and keeps names that are digits', async () => {
    const saved = Buffer.from('\uFEFFstorePathRootDir=/shop\r\nbrokerName=b\r\n', 'utf16le')
    assert.equal((await read(saved)).storePathRootDir, '/shop')
    const lists = 'storePathCommitLog: [/a, /b]\nnamesrvAddr:\n  - one:9876\n  - two:9876\n'
    const { namesrvAddr, storePathCommitLog } = await read(lists, { name: 'broker.yaml' })
    assert.deepEqual([storePathCommitLog, namesrvAddr], ['/a,/b', 'one:9876;two:9876'])
    await assert.rejects(read('listenPort: [1, 2]\n', { name: 'broker.yaml' }), {
      message: /must be one value/,
    })
    const yaml = 'brokerName: 007\rstorePathRootDir: 1.10\rlistenPort: 10915\racceptHole: true\r'
    const values = await read(yaml, { name: 'broker.YAML' })
    assert.deepEqual(
      [values.brokerName, values.storePathRootDir, values.listenPort, values.acceptHole],
      ['007', '1.10', 10_915, true],
    )
    assert.equal(
      (await read('{ "storePathRootDir": "/shop" }', { name: 'b.json' })).storePathRootDir,
      '/shop',
    )
    assert.equal((await read('{ "storePathRootDir": "/shop" }')).storePathRootDir, '/shop')
    await assert.rejects(read(Buffer.from('storePathRootDir=/caf\xe9', 'latin1')), {
      message: /not UTF-8/,
    })
  })

  it('uses the folder that an earlier start has created for an empty YAML value', async () => {
    const file = { name: 'broker.yaml', folders: ['null'] }
    assert.equal((await read('storePathRootDir:\n', file)).storePathRootDir, 'null')
    assert.equal((await read('brokerIP1:\n', file)).storePathRootDir, './data')
  })

  it('is read by a service that may not look into its working folder', async (t) => {
    const disk = new MemoryDisk({ clock: new VirtualClock(0) })
    const stat = t.mock.method(disk, 'statSync')
    const flags = { storePathRootDir: '/shop' }
    await loadConfig(testHost(disk), { flags, file: undefined, isInsecureOpen: false, environment: {} })
    const paths = stat.mock.calls.map((call) => call.arguments[0])
    assert.ok(paths.length > 0)
    assert.deepEqual(
      paths.filter((path) => !path.startsWith('/')),
      [],
    )
  })

  it('uses the one folder that an earlier start has created for several', async () => {
    const several = 'storePathCommitLog=/a,/b\n'
    const log = `/a,/b/${'0'.repeat(20)}`
    assert.equal((await read(several)).acceptOddPaths, false)
    assert.equal((await read(several, { folders: [log] })).acceptOddPaths, true)
    const both = { folders: [log, `/b/${'0'.repeat(20)}`] }
    await assert.rejects(read(several, both), { message: /"\/a,\/b"\. That folder and \/b both have files/ })
  })

  it('may use the names of file sizes of RocketMQ up to 4.3', async () => {
    const old = 'mapedFileSizeCommitLog=1048576\nmapedFileSizeConsumeQueue=300000\n'
    const values = await read(old)
    assert.deepEqual(
      [values.mappedFileSizeCommitLog, values.mappedFileSizeConsumeQueue],
      [1_048_576, 300_000],
    )
    assert.equal((await read(`mappedFileSizeCommitLog=2097152\n${old}`)).mappedFileSizeCommitLog, 2_097_152)
  })

  it('may have both settings that RocketMQ requires for LMQs', async () => {
    assert.equal((await read('enableLmq=true\nenableMultiDispatch=true')).enableLmq, true)
  })

  for (const line of [
    'storeType=defaultRocksDB',
    'configManagerVersion=v2',
    'timerRocksDBEnable=true',
    'messageStorePlugIn=org.apache.rocketmq.tieredstore.TieredMessageStore',
  ]) {
    it(`is refused for ${line}, which stores data elsewhere`, async () => {
      await assert.rejects(read(line), {
        kind: 'badSetting',
        message: new RegExp(`^${line} is not supported: .*broker\\.conf`),
      })
    })
  }

  for (const line of ['enableControllerMode=true', 'enableSlaveActingMaster=true']) {
    it(`is refused for ${line}, and the error names the settings to use instead`, async () => {
      await assert.rejects(read(line), {
        kind: 'badSetting',
        message: /Set brokerRole to SYNC_MASTER.*SLAVE/,
      })
    })
  }

  it('is refused for a controller in a NameServer', async () => {
    await assert.rejects(read('enableControllerInNamesrv=true'), {
      kind: 'badSetting',
      message: /^enableControllerInNamesrv=true is not supported: TernMQ has no controllers.*mqcontroller/,
    })
  })

  it('may switch off features that TernMQ does not have', async () => {
    await read(
      'enableDLegerCommitLog=false\nenableControllerMode=false\nenableSlaveActingMaster=false\nstoreType=default\nconfigManagerVersion=v1\nmessageStorePlugIn=\n',
    )
  })
})

describe('An environment variable', () => {
  const start = (environment: Readonly<Record<string, string>>): Promise<unknown> =>
    loadConfig(testHost(), { flags: {}, file: undefined, isInsecureOpen: false, environment })

  for (const [variable, setting] of [
    ['TERNMQ_ENABLE_CONTROLLER_MODE', 'enableControllerMode'],
    ['TERNMQ_ENABLE_SLAVE_ACTING_MASTER', 'enableSlaveActingMaster'],
    ['TERNMQ_TIMER_ROCKSDB_ENABLE', 'timerRocksDBEnable'],
  ] as const) {
    it(`${variable} is refused as ${setting} is in a file`, async () => {
      const refusal = { kind: 'badSetting', message: '' }
      await assert.rejects(read(`${setting}=true`), (error: Error) => {
        refusal.message = error.message.replace(/\(given in .*/, `(given by ${variable})`)
        return true
      })
      await assert.rejects(start({ [variable]: 'true' }), refusal)
      await start({ [variable]: 'false' })
    })
  }
})
