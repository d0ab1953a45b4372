import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { environmentName, environmentSettings, flagName, type RawSettings, readConfig } from './config.ts'
import { settingHeadings, settingNames, settingOf } from './settings.ts'

class WarningLog {
  readonly warnings: string[] = []

  debug(): void {}

  info(): void {}

  error(): void {}

  warn(fields: object, text: string): void {
    this.warnings.push(`${text} ${JSON.stringify(fields)}`)
  }
}

const nothing: RawSettings = {
  flags: {},
  environment: {},
  runTime: {},
  file: {},
  paths: { file: 'broker.conf', 'run time': 'data/config/dynamic.json' },
}

describe('readConfig', () => {
  it('takes each value from the first source that has it', () => {
    const given = {
      ...nothing,
      flags: { listenPort: '1' },
      environment: { listenPort: '2', namesrvPort: '2' },
      runTime: { fileReservedTime: '3', listenPort: '3' },
      file: { fileReservedTime: '4', deleteWhen: '05', listenPort: '4' },
    }
    const { config, sources } = readConfig(given, new WarningLog())
    assert.equal(config.listenPort, 1)
    assert.equal(config.namesrvPort, 2)
    assert.equal(config.fileReservedTime, 3)
    assert.equal(config.deleteWhen, '05')
    assert.equal(config.brokerName, 'broker-a')
    assert.deepEqual(
      ['listenPort', 'namesrvPort', 'fileReservedTime', 'deleteWhen', 'brokerName'].map((name) =>
        sources.get(name as 'listenPort'),
      ),
      ['flag', 'environment', 'run time', 'file', 'default'],
    )
  })

  it('reports an invalid value, what it must be, and where it was given', () => {
    const cases: [Partial<RawSettings>, RegExp][] = [
      [
        { flags: { listenPort: '65536' } },
        /listenPort must be an integer from 0 to 65535, got "65536" \(given by --listen-port\)/,
      ],
      [{ environment: { listenPort: '1e3' } }, /got "1e3" \(given by TERNMQ_LISTEN_PORT\)/],
      [{ environment: { namesrvAddr: 'a b' } }, /\(given by TERNMQ_NAMESRV_ADDR or NAMESRV_ADDR\)/],
      [{ runTime: { deleteWhen: '24' } }, /got "24" \(given in data\/config\/dynamic\.json\)/],
      [
        { file: { flushDiskType: 'SYNC' } },
        /one of ASYNC_FLUSH, SYNC_FLUSH, got "SYNC" \(given in broker\.conf\)/,
      ],
      [
        { file: { brokerRole: 'MASTER' } },
        /ASYNC_MASTER, SYNC_MASTER, SLAVE, got "MASTER" \(given in broker\.conf\)/,
      ],
      [{ file: { traceOn: 'yes' } }, /traceOn must be true or false, got "yes"/],
    ]
    for (const [given, message] of cases) {
      const read = (): unknown => readConfig({ ...nothing, ...given }, new WarningLog())
      assert.throws(read, { kind: 'badSetting', message })
    }
  })

  it('reports unknown keys of a file once, and refuses unknown flags', () => {
    const log = new WarningLog()
    readConfig({ ...nothing, file: { flushCommitLogLeastPages: '4', brokerIp1: 'x' } }, log)
    assert.equal(log.warnings.length, 1)
    assert.match(
      log.warnings[0] ?? '',
      / in broker\.conf: flushCommitLogLeastPages, brokerIp1 \(did you mean brokerIP1\?\)/,
    )
    assert.throws(() => readConfig({ ...nothing, flags: { nonsense: '1' } }, log), { kind: 'badSetting' })
  })

  it('warns of a secret that looks like a mistake, without showing it', () => {
    const log = new WarningLog()
    const file = { haSecret: 'hidden # of the cluster', initAuthenticationUser: '{"password":"a #b"}' }
    const { config } = readConfig({ ...nothing, file, places: { haSecret: '7:1' } }, log)
    assert.equal(config.haSecret, 'hidden # of the cluster')
    const backslashes = { haSecret: 'hid\\den', initAuthenticationUser: '{\\"password":"a"}' }
    readConfig({ ...nothing, file: { ...file, haSecret: 'hidden' }, backslashes }, log)
    readConfig({ ...nothing, file: { haSecret: 'hidden#1' } }, log)
    assert.deepEqual(log.warnings, [
      'haSecret has a #. The text after it is a part of the secret: write comments on their own line (given in broker.conf:7:1) {"name":"haSecret"}',
      'haSecret has a single \\, which is not a part of the secret: write \\\\, or remove it (given in broker.conf) {"name":"haSecret"}',
    ])
  })

  it('accepts every default as a given value', () => {
    for (const name of settingNames) {
      const { fallback, parse, print } = settingOf(name)
      assert.deepEqual(parse(name, print(fallback)), fallback, name)
    }
  })
})

describe('names of settings', () => {
  it('give flags and variables, each for one setting', () => {
    assert.equal(flagName('mappedFileSizeCommitLog'), 'mapped-file-size-commit-log')
    assert.equal(environmentName('brokerIP1'), 'TERNMQ_BROKER_IP1')
    assert.equal(new Set(settingNames.map(flagName)).size, settingNames.length)
  })

  it('are listed below a heading', () => {
    assert(settingNames[0] !== undefined && settingHeadings[settingNames[0]] !== undefined)
  })
})

describe('environmentSettings', () => {
  it('reads TERNMQ_ variables, and NAMESRV_ADDR if there is no TERNMQ_NAMESRV_ADDR', () => {
    const log = new WarningLog()
    assert.deepEqual(
      environmentSettings({ NAMESRV_ADDR: 'a:1', TERNMQ_LISTEN_PORT: '7', PATH: '/bin' }, log),
      {
        namesrvAddr: 'a:1',
        listenPort: '7',
      },
    )
    assert.deepEqual(environmentSettings({ NAMESRV_ADDR: 'a:1', TERNMQ_NAMESRV_ADDR: 'b:2' }, log), {
      namesrvAddr: 'b:2',
    })
    assert.deepEqual(log.warnings, [])
  })

  it('knows the variables of the commands, which a shell may have', () => {
    const log = new WarningLog()
    const variables = { TERNMQ_ACCESS_KEY: 'root', TERNMQ_SECRET_KEY: 'secret', TERNMQ_TLS: 'true' }
    assert.deepEqual(environmentSettings(variables, log), {})
    assert.deepEqual(log.warnings, [])
  })

  it('reports variables that match no setting', () => {
    const log = new WarningLog()
    environmentSettings({ TERNMQ_LISTN_PORT: '1', TERNMQ_LISTEN_PORT: '1' }, log)
    assert.deepEqual(log.warnings, [
      'ignored unknown environment variables: TERNMQ_LISTN_PORT (did you mean TERNMQ_LISTEN_PORT?) {"unknown":["TERNMQ_LISTN_PORT"]}',
    ])
  })
})
