import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { Host } from '../base/host.ts'
import { savedForms } from '../base/written/test-kit/test-forms.ts'
import { Request } from '../protocol/frame/request.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { copyAccounts } from './foreign-accounts.ts'
import { PlainAclFile } from './plain-acl-file.ts'
import { plainAclHandlers } from './requests/plain-acl-admin.ts'

const PATH = '/plain_acl.yml'

const TEXT = `globalWhiteRemoteAddresses:
  - 10.10.103.*

accounts:
  # who sells
  - accessKey: seller1
    secretKey: 0012345678
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: DENY
    topicPerms:
      - orders=PUB
  - accessKey: operator
    secretKey: '87654321'
    admin: true
`

class Setup {
  readonly clock = new VirtualClock(0)
  readonly disk = new FaultyDisk({ clock: this.clock })
  readonly logged: string[] = []
  readonly host: Host

  constructor(text = TEXT) {
    const note = (_: object, line: string): number => this.logged.push(line)
    const { clock, disk } = this
    const random = new SeededRandom(1)
    this.host = {
      clock,
      disk,
      random,
      net: new SimulatedNetwork(clock, random).net('10.0.0.1'),
      log: { debug() {}, info: note, warn: note, error: note },
      memoryBytes: 1,
    }
    this.write(text)
  }

  write(text: string): void {
    replaceFileSync(this.disk, PATH, Buffer.from(text))
  }

  get text(): string {
    return readFile(this.disk, PATH)?.toString() ?? ''
  }

  open(): Promise<PlainAclFile> {
    return PlainAclFile.open(this.host, PATH)
  }
}

describe('PlainAclFile', () => {
  it('keeps its accounts while the file cannot be read', async () => {
    const setup = new Setup()
    const file = await setup.open()
    file.watch()
    setup.logged.length = 0
    const end = setup.disk.fail(({ path }) => path === PATH, 'EACCES')
    await setup.clock.advance(60_000)
    assert.deepEqual(setup.logged, ['plain_acl.yml is invalid; keeping the previous accounts'])
    assert.equal(file.accounts.length, 2)
    await assert.rejects(setup.open(), { kind: 'badSetting', message: /plain_acl\.yml cannot be read/ })
    end()
    setup.write(TEXT.replace('operator', 'director'))
    await setup.clock.advance(60_000)
    assert.equal(file.accounts[1]?.accessKey, 'director')
    file.stop()
  })

  it('changes the right account if the file was edited just before', async () => {
    const setup = new Setup()
    const file = await setup.open()
    setup.write(
      TEXT.replace('  # who sells', '  - accessKey: auditor\n    secretKey: 11111111\n  # who sells'),
    )
    file.put('seller1', { secretKey: '99999999' })
    const keys = () => file.accounts.map(({ accessKey, secretKey }) => `${accessKey} ${secretKey}`)
    assert.deepEqual(keys(), ['auditor 11111111', 'seller1 99999999', 'operator 87654321'])
    setup.write(
      TEXT.replace('  # who sells', '  - accessKey: auditor\n    secretKey: 22222222\n  # who sells'),
    )
    file.delete('operator')
    assert.deepEqual(keys(), ['auditor 22222222', 'seller1 0012345678'])
  })

  it('reads accounts, keeps keys of digits as text, and warns about settings without effect', async () => {
    const setup = new Setup()
    const acl = await setup.open()
    assert.equal(acl.principal('seller1')?.secret, '0012345678')
    assert.equal(acl.principal('seller1')?.isSuper, false)
    assert.equal(acl.principal('operator')?.isSuper, true)
    assert.equal(acl.principal('nobody'), undefined)
    assert.match(setup.logged.join(), /globalWhiteRemoteAddresses has no effect/)
  })

  it('reads a changed file again, and keeps its accounts if the file is invalid', async () => {
    const setup = new Setup()
    const acl = await setup.open()
    acl.watch()
    setup.write(TEXT.replace('orders=PUB', 'orders=PUBLISH'))
    await setup.clock.advance(10_001)
    assert.match(setup.logged.join(), /plain_acl\.yml is invalid/)
    assert.equal(acl.principal('seller1')?.name, 'seller1')
    setup.write(TEXT.replace('seller1', 'seller2'))
    await setup.clock.advance(10_001)
    assert.equal(acl.principal('seller1'), undefined)
    assert.equal(acl.principal('seller2')?.name, 'seller2')
    acl.stop()
  })

  it('reads a large file over several turns, and loses no change by a request meanwhile', async () => {
    const setup = new Setup()
    const acl = await setup.open()
    const many = Array.from(
      { length: 600 },
      (_, i) => `  - accessKey: account${i}\n    secretKey: 12345678\n`,
    )
    setup.write(`${TEXT}${many.join('')}`)
    const first = acl.reload()
    assert.equal(acl.accounts.length, 2)
    await setup.clock.advanceUntilSettled(first, 0)
    assert.equal(acl.accounts.length, 602)
    setup.write(`${TEXT}${many.slice(1).join('')}`)
    const second = acl.reload()
    acl.delete('operator')
    await setup.clock.advanceUntilSettled(second, 0)
    assert.deepEqual([acl.accounts.length, acl.principal('operator')], [600, undefined])
  })

  it('is refused at the start if it is missing or invalid', async () => {
    for (const text of ['accounts: [', 'accounts:\n  - accessKey: seller1\n', 'a: b: c'])
      await assert.rejects(new Setup(text).open(), { kind: 'badSetting' })
    await assert.rejects(PlainAclFile.open(new Setup().host, '/missing.yml'), { kind: 'badSetting' })
  })

  it('is changed by requests 50 and 51, keeps comments, and shows no secret keys', async () => {
    const setup = new Setup()
    const acl = await setup.open()
    const handlers = plainAclHandlers(acl, {
      brokerName: 'b',
      clusterName: 'c',
      brokerAddr: '10.0.0.1:10911',
    })
    const ask = (code: number, extFields: Record<string, string> = {}) => {
      const header = { code, language: 0, version: 409, opaque: 1, flag: 0, remark: undefined }
      const request = new Request(
        { ...header, extFields, body: Buffer.alloc(0) },
        { id: 1, address: '10.0.0.2:1' },
      )
      return handlers[code]?.(request)
    }
    await ask(RequestCode.UPDATE_AND_CREATE_ACL_CONFIG, {
      accessKey: 'buyer01',
      secretKey: 'buyer-secret',
      defaultTopicPerm: 'SUB',
      topicPerms: 'orders=SUB,offers=PUB|SUB',
    })
    await ask(RequestCode.UPDATE_AND_CREATE_ACL_CONFIG, {
      accessKey: 'seller1',
      topicPerms: 'orders=PUB|SUB',
    })
    await ask(RequestCode.DELETE_ACL_CONFIG, { accessKey: 'operator' })
    assert.throws(() => ask(RequestCode.UPDATE_GLOBAL_WHITE_ADDRS_CONFIG, {}), { kind: 'notSupported' })
    assert.match(setup.text, /# who sells/)
    const again = await setup.open()
    assert.deepEqual(again.accounts, acl.accounts)
    assert.deepEqual(
      again.accounts.map(({ accessKey, secretKey, topicPerms }) => [accessKey, secretKey, topicPerms]),
      [
        ['seller1', '0012345678', ['orders=PUB|SUB']],
        ['buyer01', 'buyer-secret', ['orders=SUB', 'offers=PUB|SUB']],
      ],
    )
    const shown = JSON.stringify([
      ask(RequestCode.GET_BROKER_CLUSTER_ACL_INFO),
      String((await ask(RequestCode.GET_BROKER_CLUSTER_ACL_CONFIG))?.body),
    ])
    assert.match(shown, /buyer01/)
    assert.doesNotMatch(shown, /secret|12345678/i)
    const before = setup.text
    for (const fields of [{ accessKey: 'x' }, { accessKey: 'buyer01', defaultTopicPerm: 'ALL' }])
      await assert.rejects(async () => ask(RequestCode.UPDATE_AND_CREATE_ACL_CONFIG, fields), {
        kind: 'badSetting',
      })
    await assert.rejects(async () => ask(RequestCode.DELETE_ACL_CONFIG, { accessKey: 'nobody' }), {
      kind: 'notFound',
    })
    assert.equal(setup.text, before)
  })
})

describe('plain_acl.yml as people write it', () => {
  const open = (content: string | Buffer): Promise<PlainAclFile> => {
    const { disk, host } = new Setup()
    replaceFileSync(disk, PATH, Buffer.from(content))
    return PlainAclFile.open(host, PATH)
  }

  it('has the same accounts however it is saved', async () => {
    const { accounts } = await open(TEXT)
    const other = `${TEXT.replace('admin: true', 'admin: True')}dataVersion:\n- counter: 1\n`
    for (const [form, content] of savedForms(other))
      assert.deepEqual((await open(content)).accounts, accounts, form)
  })

  it('is refused with the place of a mistake', async () => {
    const mistakes: [string, string, RegExp][] = [
      ['topicPerms', 'topicPerm', /:11:5: accounts\[0\]\.topicPerm is unknown\. Did you mean topicPerms\?/],
      ['accounts', 'account', /:4:1: account is unknown\. Did you mean accounts\?/],
      ['admin: true', 'admin: 1', /:15:5: accounts\[1\]\.admin must be true or false/],
      ['orders=PUB', 'orders=WRITE', /:12:9: account seller1: a permission must be/],
      ['Perm: DENY', 'Perm: NONE', /:10:5: account seller1: a permission must be/],
      ['whiteRemoteAddress:', 'whiteRemoteAddress: *', /:8:25: .* in quotes/],
    ]
    for (const [right, wrong, message] of mistakes)
      await assert.rejects(open(TEXT.replace(right, wrong)), { message })
  })
})

describe('a change of plain_acl.yml', () => {
  const SHARED = `accounts:
  - &first
    accessKey: seller1 # the shop
    # changed each year
    secretKey: &secret abcdefgh # by Kim
    groupPerms:
    topicPerms: &perms
      - orders=PUB # new ones
      # never
      - payroll=DENY
  - accessKey: seller2
    secretKey: *secret
    topicPerms: *perms
  - <<: *first
    accessKey: seller3
`

  it('keeps the comments in the account, and puts secrets of digits in quotes', async () => {
    const setup = new Setup(SHARED)
    const file = await setup.open()
    file.put('seller1', { secretKey: '0012345678', topicPerms: ['orders=SUB', 'payroll=DENY', 'a=PUB'] })
    file.put('12345678', { secretKey: '1.100000', admin: true })
    assert.match(
      setup.text,
      /seller1 # the shop\n +# changed each year\n +secretKey: "0012345678" # by Kim\n/,
    )
    assert.match(setup.text, /- orders=SUB # new ones\n +# never\n +- payroll=DENY\n +- a=PUB\n/)
    assert.match(setup.text, /accessKey: "12345678"\n +secretKey: "1.100000"\n.*\n +admin: true\n/)
  })

  it('leaves the other accounts as they are, although they share values by aliases', async () => {
    const { accounts } = await new Setup(SHARED).open()
    for (const { accessKey } of accounts) {
      const [changed, deleted] = [new Setup(SHARED), new Setup(SHARED)]
      const change = { secretKey: 'new secret', topicPerms: ['b=SUB'], groupPerms: ['g=SUB'] }
      ;(await changed.open()).put(accessKey, change)
      const expected = accounts.map((each) => (each.accessKey === accessKey ? { ...each, ...change } : each))
      assert.deepEqual((await changed.open()).accounts, expected)
      ;(await deleted.open()).delete(accessKey)
      const others = accounts.filter((each) => each.accessKey !== accessKey)
      assert.deepEqual((await deleted.open()).accounts, others)
    }
  })

  it('overwrites a file that is mounted into a container', async () => {
    const setup = new Setup()
    const file = await setup.open()
    setup.disk.fail(({ kind }) => kind === 'rename', 'EBUSY')
    file.delete('seller1')
    assert.match(setup.text, /accessKey: operator[^#]*admin: true\n$/)
    assert.equal((await setup.open()).accounts.length, 1)
  })

  it('can copy the accounts of conf/acl, unless they contradict it', async () => {
    const setup = new Setup()
    setup.disk.mkdirSync('/acl')
    replaceFileSync(setup.disk, '/acl/a.yml', Buffer.from(SHARED))
    await assert.rejects(copyAccounts(setup.host, '/acl', PATH), {
      message: /seller1 differs in .* \/acl\/a\.yml/,
    })
    assert.equal(setup.text, TEXT)
    setup.disk.unlinkSync(PATH)
    assert.deepEqual(await copyAccounts(setup.host, '/acl', PATH), ['seller1', 'seller2', 'seller3'])
    assert.deepEqual(await copyAccounts(setup.host, '/acl', PATH), [])
    assert.deepEqual((await setup.open()).accounts, (await new Setup(SHARED).open()).accounts)
  })
})
