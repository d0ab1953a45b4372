import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { savedForms } from '../../base/written/test-kit/test-forms.ts'
import { copyAccounts, warnOfUnreadRocketmqAccounts } from '../../security/foreign-accounts.ts'
import { PlainAclFile } from '../../security/plain-acl-file.ts'
import { silentLog, testHost } from '../../store/test-kit/test-store.ts'
import { resolveAdvertised } from './addresses.ts'
import { type CommandLine, loadConfig } from './load-config.ts'
import type { Config } from './settings.ts'

const dir = mkdtempSync(join(tmpdir(), 'ternmq-written-'))
after(() => rmSync(dir, { recursive: true }))

class Machine {
  readonly warnings: string[] = []
  readonly disk = new MemoryDisk({ clock: new VirtualClock(0) })
  readonly host = {
    ...testHost(this.disk),
    log: { ...silentLog, warn: (_: object, text: string) => void this.warnings.push(text) },
  }

  async read(
    content: string | Buffer,
    name = 'broker.conf',
    line: Partial<CommandLine> = {},
  ): Promise<Config> {
    const file = join(dir, name)
    writeFileSync(file, content)
    const given = { flags: {}, file, isInsecureOpen: true, environment: {}, ...line }
    return (await loadConfig(this.host, given)).values
  }
}

const read: Machine['read'] = (...given) => new Machine().read(...given)

describe('settings as people write them', () => {
  it('are the same in each encoding and letter case', async () => {
    const files = {
      'broker.conf':
        'authenticationEnabled=TRUE\nbrokerName=007\nflushDiskType=sync_flush\nlistenPort=4000\n',
      'broker.yaml':
        'authenticationEnabled: yes\nbrokerName: 007\nflushDiskType: SYNC_FLUSH\nlistenPort: 4e3\n',
    }
    for (const [name, text] of Object.entries(files))
      for (const [form, content] of savedForms(text)) {
        const { authenticationEnabled, brokerName, flushDiskType, listenPort } = await read(content, name)
        const values = [authenticationEnabled, brokerName, flushDiskType, listenPort]
        assert.deepEqual(values, [true, '007', 'SYNC_FLUSH', 4000], `${name}, ${form}`)
      }
  })

  it('may have commas between NameServers, and JSON without quotes in YAML', async () => {
    assert.equal((await read('namesrvAddr=a:1, b:2;[::1]:3;')).namesrvAddr, 'a:1;b:2;[::1]:3')
    const { initAuthenticationUser } = await read(
      'initAuthenticationUser: {"username":"r","password":007}',
      'b.yml',
    )
    assert.deepEqual(JSON.parse(initAuthenticationUser), { username: 'r', password: '007' })
  })

  const refused: [string | Buffer, RegExp][] = [
    ['\n  aclEnable=yes', /aclEnable must be true or false, got "yes" \(given in .*broker\.conf:2:3\)/],
    ['namesrvAddr=http://host:9876', /namesrvAddr must be host:port, .* such as localhost:9876/],
    ['namesrvAddr=host:99999', /namesrvAddr must be host:port/],
    ['namesrvAddr=a:1；b:2', /namesrvAddr must be host:port/],
    ['haSecret＝hidden', /^haSecret is followed by ＝: write = instead \(given in [^ ]*:1:1\)$/],
    ['{aclEnable:true}', /:1:2: a key needs a colon and a space/],
    ['authEnabled=true', /did you mean authenticationEnabled/],
    ['haMasterAddress=a:1;b:2', /haMasterAddress must be host:port/],
    ...['10.0.0.1:10911', '[::1]:10911', 'http://host', 'a,b', '127.0.0.300'].map(
      (value): [string, RegExp] => [
        `bindAddress=0.0.0.0\nbrokerIP1=${value}`,
        /brokerIP1 must be one IP address or host name, without a port/,
      ],
    ),
    ...['aclEnabled', 'enableAcl', 'ACL_ENABLE'].map((key): [string, RegExp] => [
      `${key}=true`,
      /did you mean aclEnable\? \(given in .*broker\.conf:1:1\)/,
    ]),
    ['authentificationEnabled=true', /did you mean authenticationEnabled\?/],
    ['tls.server.certpath=a.pem', /did you mean tlsServerCertPath\?/],
    [Buffer.from('haSecret=Größe', 'latin1'), /^haSecret cannot be read: the file is not UTF-8/],
  ]
  for (const [content, message] of refused)
    it(`are refused: ${JSON.stringify(content.toString())}`, () => assert.rejects(read(content), { message }))

  it('cause only a warning for other unknown keys, also for those of RocketMQ about security', async () => {
    const keys = [
      ...['authenticationProvider', 'authenticationWhitelist', 'authorizationStrategy', 'aclCacheMaxNum'],
      ...['tls.test.mode.enable', 'tls.server.authClient', 'tls.config.file', 'maxMesageSize'],
    ]
    const machine = new Machine()
    await machine.read(keys.map((key) => `${key}=1\n`).join(''))
    assert.match(machine.warnings.join(), /maxMesageSize \(did you mean maxMessageSize\?\)/)
  })

  it('may have sizes and durations with a unit', async () => {
    const config = await read('maxMessageSize=1.5 MiB\nfileReservedTime=7d\nsyncFlushTimeout=2s')
    assert.deepEqual(
      [config.maxMessageSize, config.fileReservedTime, config.syncFlushTimeout],
      [1_572_864, 168, 2000],
    )
    await assert.rejects(read('maxMessageSize=4MB'), { message: /units B, KiB, MiB, GiB, TiB, got "4MB"/ })
    await assert.rejects(read('fileReservedTime=90m'), { message: /an integer from 0 to \d+ \(h\)/ })
    await assert.rejects(read('listenPort=1s'), { message: /an integer from 0 to 65535, got/ })
  })

  it('are checked in YAML although they have no value', async () => {
    await assert.rejects(read('aclEnabled:', 'b.yaml'), { message: /did you mean aclEnable\?/ })
    await assert.rejects(read('\nhaSecret: #abc', 'b.yaml'), {
      message: /^haSecret has no value: .*b\.yaml:2:1/,
    })
    const environment = { TERNMQ_HA_SECRET: 'from the environment' }
    assert.equal((await read('haSecret:', 'b.yaml', { environment })).haSecret, 'from the environment')
    const machine = new Machine()
    await machine.read('brokerName:\nmapedFileSizeCommitLog:\nmaxMesageSize:', 'b.yaml')
    assert.match(machine.warnings.join(), /^[^,]*yaml: maxMesageSize \(did you mean maxMessageSize\?\)$/)
  })

  it('cause a warning if a key is repeated with another value', async () => {
    const machine = new Machine()
    const { brokerName } = await machine.read('brokerName=a\nlistenPort=1000\nlistenPort=1000 \nbrokerName=b')
    assert.equal(brokerName, 'b')
    assert.equal(machine.warnings.length, 1)
    assert.match(machine.warnings.join(), /brokerName has different values in .*conf:1:1 and .*conf:4:1/)
  })

  it('do not include the variables of Kubernetes for services', async () => {
    const environment = {
      ...{ TERNMQ_NAMESRV_PORT: 'tcp://10.0.0.1:9876', TERNMQ_NAMESRV_SERVICE_HOST: '10.0.0.1' },
      ...{
        TERNMQ_SERVICE_PORT_HTTP: '8082',
        TERNMQ_PORT_9876_TCP_ADDR: '10.0.0.1',
        TERNMQ_HTTP_PORT: '8000',
      },
    }
    const machine = new Machine()
    const { httpPort, namesrvPort } = await machine.read('', 'broker.conf', { environment })
    assert.deepEqual([namesrvPort, httpPort, machine.warnings], [9876, 8000, []])
  })

  it('give a NameServer its listenPort, unless the file is that of a broker too', async () => {
    const portOf = async (text: string, isNamesrvOnly: boolean): Promise<number> =>
      (await read(text, 'namesrv.conf', { isNamesrvOnly })).namesrvPort
    assert.equal(await portOf('listenPort=31999', true), 31_999)
    assert.equal(await portOf('listenPort=31999\nbrokerName=a', true), 9876)
    assert.equal(await portOf('listenPort=31999', false), 9876)
  })

  it('give a NameServer the flag for listenPort, but not the variable', async () => {
    const portOf = async (line: Partial<CommandLine>): Promise<number> =>
      (await read('brokerName=a\nlistenPort=31000', 'shared.conf', { isNamesrvOnly: true, ...line }))
        .namesrvPort
    assert.equal(await portOf({ flags: { listenPort: '31999' } }), 31_999)
    assert.equal(await portOf({ flags: { listenPort: '31999', namesrvPort: '31998' } }), 31_998)
    assert.equal(await portOf({ flags: { listenPort: '31999' }, isNamesrvOnly: false }), 9876)
    assert.equal(await portOf({ environment: { TERNMQ_LISTEN_PORT: '31999' } }), 9876)
  })

  it('cause a warning with both values if a change at run time overrides the file', async () => {
    const machine = new Machine()
    machine.disk.mkdirSync('./data/config')
    replaceFileSync(machine.disk, './data/config/dynamic.json', Buffer.from('{"fileReservedTime":"72"}'))
    await machine.read('fileReservedTime=72')
    assert.deepEqual(machine.warnings, [])
    await machine.read('fileReservedTime=24')
    assert.match(machine.warnings.join(), /fileReservedTime is 72, .* not 24 as in .*broker\.conf:1:1/)
  })

  it('may have a host name, whose address goes into the ids of messages', async () => {
    const { host, warnings } = new Machine()
    const config = await read('bindAddress=10.0.0.5\nbrokerIP1=broker')
    const found = await resolveAdvertised({ ...host, lookup: async () => ['fd00::7', '10.0.0.7'] }, config, 1)
    assert.deepEqual(found, { host: 'broker', port: 1, ip: '10.0.0.7' })
    const unknown = await resolveAdvertised(
      { ...host, lookup: () => Promise.reject(new Error('ENOTFOUND')) },
      config,
      1,
    )
    assert.equal(unknown.ip, '10.0.0.5')
    assert.match(warnings.join(), /broker has no address on this machine/)
  })

  it('cause a warning if RocketMQ would have read more accounts or users', async () => {
    const { disk, host, warnings } = new Machine()
    for (const [folder, name] of [
      ['conf/acl', 'shop.yml'],
      ['./data/config/users', 'CURRENT'],
    ]) {
      disk.mkdirSync(`${folder}`)
      replaceFileSync(disk, `${folder}/${name}`, Buffer.from('a'))
    }
    const write = (path: string, text: string) => replaceFileSync(disk, path, Buffer.from(text))
    const warn = async (text: string) => {
      const config = await read(text)
      const accounts = config.aclEnable ? await PlainAclFile.open(host, config.plainAclFile) : undefined
      await warnOfUnreadRocketmqAccounts(host, config, accounts)
    }
    write('conf/plain_acl.yml', 'accounts:\n')
    write('conf/acl/shop.yml', 'accounts:\n- accessKey: shop-key\n  secretKey: shop-secret\n')
    await warn('')
    assert.deepEqual(warnings, [])
    await warn('aclEnable=true\nauthenticationEnabled=true')
    assert.match(
      warnings.join(),
      /conf\/acl \(shop\.yml\) are not read.*acl copy-accounts conf\/acl .*config\/users are not read.*copyUser/,
    )
    await copyAccounts(host, 'conf/acl', 'conf/plain_acl.yml')
    disk.mkdirSync('./data/auth/config')
    write('./data/auth/config/users.json', '{"users":[{"sealedPassword":"a"},{"sealedPassword":"b"}]}')
    await warn('aclEnable=true\nauthenticationEnabled=true')
    assert.equal(warnings.length, 2, 'no more after the copies')
  })
})

describe('a file that is no settings file', () => {
  it('is refused if it has very many lines or values, or random bytes, but not for its size', async () => {
    for (const text of ['a\n'.repeat(100_001), `{${'a,'.repeat(100_001)}}`])
      await assert.rejects(read(Buffer.from(text)), /100000 lines or values: this is not a settings file/)
    await read(Buffer.from(`# ${'x'.repeat(2 * 2 ** 20)}\nbrokerName=a\n`))
    const bytes = Buffer.from(Array.from({ length: 200 }, (_, index) => ((index * 89) % 255) + 1))
    await assert.rejects(read(bytes), /this is not text/)
    await assert.rejects(read(Buffer.concat([Buffer.of(0xff, 0xfe), bytes])), /this is not text/)
  })

  it('gets a warning with the first of its unknown keys', async () => {
    const machine = new Machine()
    await machine.read(Array.from({ length: 500 }, (_, index) => `key${index}=1`).join('\n'))
    assert.match(machine.warnings.join(), /: key0, key1, .*key9, and 490 more$/)
  })
})
