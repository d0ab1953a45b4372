import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Host } from '../../base/host.ts'
import { endpointText, isLoopback } from '../../base/written/address.ts'
import { kafka } from '../../modules/kafka/gateway/protocol.ts'
import {
  advertisedHost,
  checkBindAddress,
  configForProtocol,
  connectAddressOf,
  haAddressOf,
  resolveAdvertised,
  warnOfOpenProxyRange,
} from './addresses.ts'
import { type Config, settingNames, settingOf } from './settings.ts'

function configOf(given: Partial<Config>): Config {
  const defaults = Object.fromEntries(settingNames.map((name) => [name, settingOf(name).fallback]))
  return { ...defaults, ...given } as Config
}

describe('addresses', () => {
  it('are loopback or not', () => {
    for (const host of ['localhost', '127.0.0.1', '127.8.9.10', '::1']) assert(isLoopback(host), host)
    for (const host of ['0.0.0.0', '::', '10.0.0.1', '127.evil.example', '']) assert(!isLoopback(host), host)
  })

  it('of load balancers give a warning if they include every client', () => {
    const warns = (proxyProtocolAddresses: string): boolean => {
      const texts: string[] = []
      const put = (_: object, text: string): void => void texts.push(text)
      warnOfOpenProxyRange(configOf({ proxyProtocolAddresses }), {
        debug: put,
        info: put,
        warn: put,
        error: put,
      })
      return texts.length > 0
    }
    assert.deepEqual(['0.0.0.0/0', '10.0.0.1,::/0', '10.0.0.0/20', ''].map(warns), [true, true, false, false])
  })

  it('are written in the form that clients connect to', () => {
    assert.equal(endpointText({ host: '::1', port: 9876 }), '[::1]:9876')
    assert.equal(connectAddressOf({ host: '127.0.0.1', port: 1 }, configOf({})), '127.0.0.1:1')
    assert.equal(
      connectAddressOf({ host: '0.0.0.0', port: 1 }, configOf({ brokerIP1: '10.1.2.3' })),
      '10.1.2.3:1',
    )
    assert.doesNotMatch(connectAddressOf({ host: '0.0.0.0', port: 1 }, configOf({})), /^0\.0\.0\.0/)
  })

  it('that clients use are brokerIP1, or the address listened on', () => {
    assert.equal(advertisedHost(configOf({ bindAddress: '10.0.0.1' })), '10.0.0.1')
    assert.equal(advertisedHost(configOf({ bindAddress: 'localhost' })), '127.0.0.1')
    assert.equal(advertisedHost(configOf({ bindAddress: '0.0.0.0', brokerIP1: 'mq.example' })), 'mq.example')
  })
})

describe('the bind address of a protocol', () => {
  const MQTT = { mqttListenPort: 1883, mqttBindAddress: '0.0.0.0' }
  const check = (given: object): void => checkBindAddress(configOf(given), false)

  it('needs users for this protocol, if it is on', () => {
    for (const more of [{}, { mqttAclFile: 'acl' }, { mqttPasswordFile: 'p', mqttAllowAnonymous: 'true' }])
      assert.throws(() => check({ ...MQTT, ...more }), /mqttBindAddress 0.0.0.0 can be reached/)
    const guarded = { ...MQTT, mqttPasswordFile: 'p', advertisedMqttAddress: 'mq:1883' }
    check({ ...guarded, kafkaBindAddress: '0.0.0.0' })
    assert.throws(
      () => check({ ...guarded, kafkaBindAddress: '::', kafkaListenPort: 1 }),
      /kafkaBindAddress ::/,
    )
    assert.throws(() => check({ ...guarded, bindAddress: '0.0.0.0' }), /: bindAddress 0.0.0.0/)
    assert.throws(() => check({ ...guarded, mqttBindAddress: 'localhost' }), /Set mqttBindAddress too/)
  })

  it('is the host for its clients, unless it is a wildcard', () => {
    const hostOf = (given: object): string => advertisedHost(configForProtocol(kafka, configOf(given)))
    const broker = { bindAddress: '0.0.0.0', brokerIP1: 'mq' }
    assert.equal(hostOf(broker), 'mq')
    assert.equal(hostOf({ ...broker, kafkaBindAddress: '10.0.0.2' }), '10.0.0.2')
    assert.equal(hostOf({ ...broker, kafkaBindAddress: 'localhost' }), '127.0.0.1')
    assert.equal(hostOf({ bindAddress: '10.0.0.1', kafkaBindAddress: '0.0.0.0' }), '10.0.0.1')
    assert.equal(
      `${hostOf({ kafkaBindAddress: '::' })}:1`,
      connectAddressOf({ host: '::', port: 1 }, configOf({})),
    )
  })
})

describe('advertisedAddress', () => {
  const OPEN = { bindAddress: '0.0.0.0', advertisedAddress: '192.0.2.1:20911' }

  it('is one host with a port', () => {
    const parse = (text: string): unknown => settingOf('advertisedAddress').parse('advertisedAddress', text)
    for (const text of ['', 'localhost:1', 'mq_1.example:65535', '[fd00::1]:20911'])
      assert.equal(parse(text), text)
    for (const text of [
      'mq',
      ':1',
      'mq:0',
      'mq:65536',
      '0.0.0.0:1',
      '[::]:1',
      'fd00::1',
      'a:1;b:1',
      'tcp://a:1',
      '{a}:1',
    ])
      assert.throws(
        () => parse(text),
        /advertisedAddress must be the host and port that clients connect to/,
        text,
      )
  })

  it('is refused beyond loopback if the broker listens on loopback', () => {
    for (const name of ['advertisedAddress', 'advertisedGrpcAddress']) {
      assert.throws(
        () => checkBindAddress(configOf({ [name]: 'mq:1' }), true),
        new RegExp(`${name} mq:1, but bindAddress`),
      )
      checkBindAddress(configOf({ [name]: 'localhost:1' }), false)
    }
  })

  it('leaves a direct address, and one for slaves', async () => {
    const addressesOf = async (given: Partial<Config>): Promise<string> => {
      const config = configOf({ ...OPEN, ...given })
      const advertised = await resolveAdvertised({} as Host, config, 10_911)
      const direct = advertised.direct ?? assert.fail()
      return [direct, haAddressOf(config, { advertised, direct })].map(endpointText).join(' ')
    }
    assert.equal(await addressesOf({}), '127.0.0.1:10911 192.0.2.1:20912')
    assert.equal(await addressesOf({ brokerIP1: 'mq' }), 'mq:10911 mq:10912')
    assert.equal(await addressesOf({ brokerIP2: 'ha', haListenPort: 7 }), '127.0.0.1:10911 ha:7')
    const member = { enableDLegerCommitLog: true, dLegerSelfId: 'n0', dLegerPeers: 'n0-10.0.0.5:40911' }
    assert.match(await addressesOf({ ...member, advertisedAddress: '127.0.0.1:20911' }), /^10.0.0.5:10911 /)
    assert.match(await addressesOf(member), /^127.0.0.1:10911 /)
  })
})
