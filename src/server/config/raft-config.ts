import { isIP } from 'node:net'
import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { endpointOf, isLoopback, isWildcard } from '../../base/written/address.ts'
import {
  followerIdOf,
  peerEntriesOf,
  preferredLeadersOf,
  raftPeersOf,
} from '../../cluster/raft/raft-peers.ts'
import type { Config } from './settings.ts'

/**
 * Validates the Raft settings, and returns the id, role and group name that a member starts with.
 * @throws MqError badSetting
 */
export function raftIdentityOf(config: Config): Pick<Config, 'brokerId' | 'brokerRole' | 'dLegerGroup'> {
  const { brokerName, dLegerGroup, dLegerPeers, dLegerSelfId } = config
  const entries = peerEntriesOf(dLegerPeers)
  if (entries.length === 0)
    throw badSettingError(
      'enableDLegerCommitLog needs dLegerPeers, for example dLegerPeers=n0-host0:40911;n1-host1:40911;n2-host2:40911',
    )
  checkPeerEntries(entries)
  if (dLegerSelfId === '')
    throw badSettingError(
      `dLegerPeers has no member or several at this machine: ${dLegerPeers}. Correct the addresses, or set dLegerSelfId`,
    )
  const names = entries.map(([name]) => name)
  if (!names.includes(dLegerSelfId))
    throw badSettingError(
      `dLegerSelfId is ${dLegerSelfId}, but dLegerPeers has only ${names.join(', ')}: add it there, or correct it`,
    )
  const remote = entries.find(([, address]) => !isLoopback(endpointOf(address).host))
  // Only IP addresses are known to be remote, because a host name may refer to this machine.
  if (remote && entries.length > 1 && isIP(endpointOf(remote[1]).host) > 0)
    checkRemotePeer(config, remote.join('-'))
  checkRaftSecret(config)
  return { brokerRole: 'SLAVE', brokerId: followerIdOf(dLegerSelfId), dLegerGroup: dLegerGroup || brokerName }
}

/**
 * Finds this machine in `dLegerPeers`, so that all members can have the same settings file.
 * A name there can have a domain that the host name lacks.
 * @param ownHosts gives the names and addresses of this machine
 * @returns nothing unless `dLegerSelfId` is empty and exactly one member is here
 */
export function ownMemberOf(config: Config, ownHosts: () => readonly string[]): Partial<Config> {
  const { advertisedAddress, bindAddress, brokerIP1, dLegerPeers, dLegerSelfId } = config
  if (!config.enableDLegerCommitLog || dLegerSelfId !== '') return {}
  const hosts = brokerIP1 === '' ? ownHosts() : [brokerIP1]
  const [own, other] = peerEntriesOf(dLegerPeers)
    .map(([name, address]) => ({ name, host: endpointOf(address).host }))
    .filter(({ host }) => hosts.some((each) => host === each || host.startsWith(`${each}.`)))
  if (!own || other) return {}
  // Clients would otherwise get the machine's first address, which can be in another network.
  const needsHost = brokerIP1 === '' && advertisedAddress === '' && isWildcard(bindAddress)
  return { dLegerSelfId: own.name, ...(needsHost && { brokerIP1: own.host }) }
}

/** @throws MqError badSetting if authentication is on without `haSecret`, which encrypts a Raft group's users */
export function checkRaftSecret({ authenticationEnabled, haSecret }: Config): void {
  if (authenticationEnabled && haSecret === '')
    throw badSettingError(
      'a Raft group with authenticationEnabled needs haSecret, which encrypts its users: set the same one on all members',
    )
}

/** Warns about settings of Raft groups that have no effect. */
export function warnOfRaftSettings(config: Config, log: Logger): void {
  const { dLegerPeers, enableDLegerCommitLog } = config
  if (!enableDLegerCommitLog && dLegerPeers !== '')
    log.warn(
      {},
      'dLegerPeers has no effect, so this broker is in no Raft group: set enableDLegerCommitLog=true',
    )
  const unknown = preferredLeadersOf(config).find((name) => !raftPeersOf(config).has(name))
  if (enableDLegerCommitLog && unknown !== undefined)
    log.warn({}, `preferredLeaderId has ${unknown}, but dLegerPeers has no such member: correct one of them`)
}

function checkRemotePeer({ bindAddress, haSecret, tlsServerCertPath }: Config, entry: string): void {
  if (isLoopback(bindAddress))
    throw badSettingError(
      `dLegerPeers has ${entry}, but bindAddress ${bindAddress} can only be reached from this machine. Set bindAddress too`,
    )
  if (haSecret === '' && tlsServerCertPath === '')
    throw badSettingError(
      `dLegerPeers has ${entry}, but members beyond loopback must authenticate. Set the same haSecret on all of them, or use TLS with certificates`,
    )
}

function checkPeerEntries(entries: readonly (readonly [string, string])[]): void {
  for (const [index, [name, address]] of entries.entries()) {
    const port = Number(address.slice(address.lastIndexOf(':') + 1))
    if (port < 1 || port > 65_535)
      throw badSettingError(`the port of ${name} in dLegerPeers must be from 1 to 65535, got ${port}`)
    for (const [other, otherAddress] of entries.slice(0, index)) {
      if (followerIdOf(other) === followerIdOf(name))
        throw badSettingError(
          `${other} and ${name} in dLegerPeers have the same number: give each member its own`,
        )
      if (otherAddress === address)
        throw badSettingError(
          `${other} and ${name} in dLegerPeers are both at ${address}: give each member its own port`,
        )
    }
  }
}

function badSettingError(message: string): MqError {
  return new MqError('badSetting', message)
}
