import { ClientError } from '../../client/client-error.ts'
import type { BrokerAddress, BrokerChoice } from '../cluster/cluster.ts'
import { namesrvsWithUsers } from '../cluster/namesrv-users.ts'
import { type FileAcl, type FileUser, fetchAcl, hashedUsersAt } from '../cluster-file/acl-file.ts'
import { entryOf } from '../cluster-file/file-entries.ts'
import { namesOf } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import type { Problem } from './problem.ts'
import type { ReportingCluster } from './reporting-cluster.ts'

const REPEAT_CHANGE_ADVICE = 'Repeat the change that a server has missed.'

/** A master or a NameServer with its users and policies. */
interface ServerAcl extends FileAcl {
  readonly broker: BrokerAddress
}

/** Reports users that differ between a cluster's masters and NameServers, as after a server has missed a change. */
export async function userProblems(survey: ReportingCluster, choice: BrokerChoice): Promise<Problem[]> {
  const masters = (await survey.selectedBrokers(choice)).filter(({ brokerId }) => brokerId === 0)
  if (choice.broker !== undefined) return []
  const holdersOf = async (servers: readonly BrokerAddress[]): Promise<ServerAcl[]> =>
    (await Promise.all(servers.map((server) => serverAclOf(survey, server)))).flat()
  // Ignore unresponsive NameServers, which are reported as a separate problem.
  const namesrvs = await holdersOf(await namesrvsWithUsers(survey, () => undefined))
  const isShared = new Set((await survey.brokers()).map(({ cluster }) => cluster)).size > 1
  const clusters = [...new Set(masters.map(({ cluster }) => cluster))]
    .map((name) => masters.filter(({ cluster }) => cluster === name))
    .filter((brokers) => brokers.length + namesrvs.length > 1)
  const found = clusters.map(async (brokers) => {
    const own = await holdersOf(brokers)
    const all = [...own, ...namesrvs]
    const problems = differences(all, isShared ? own : all)
    // Users with password hashes but no password stay in their broker group, so they may differ between servers.
    const hashed = await hashedUsersAt(survey, problems.length > 0 ? brokers : [])
    return problems.filter(({ user = '' }) => !hashed.has(user))
  })
  return (await Promise.all(found)).flat()
}

/** Fetches a broker's users and policies. Empty if it has no users, or does not show them. */
async function serverAclOf(survey: ReportingCluster, broker: BrokerAddress): Promise<ServerAcl[]> {
  try {
    const acl = await fetchAcl(survey, broker.address)
    return acl && Object.keys(acl.users).length > 0 ? [{ ...acl, broker }] : []
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    // The caller may not list users, or the broker is unresponsive, which is reported as a separate problem.
    return []
  }
}

function stateText(user: FileUser | undefined): string {
  if (!user) return 'missing'
  const type = user.type === 'Super' ? 'super user' : 'normal user'
  return user.status === 'disable' ? `a disabled ${type}` : `a ${type}`
}

/** Returns a canonical text for comparing policies. It ignores the order of policies, actions and addresses. */
function policiesText({ defaultRights, rights }: FileAcl, subject: string): string {
  const linesOf = (table: FileAcl['rights']): string[] =>
    Object.entries(entryOf(table, subject) ?? {})
      .map(([resource, { actions, decision, from }]) =>
        JSON.stringify([resource, decision, actions.toSorted(), from.toSorted()]),
      )
      .sort()
  return JSON.stringify([rights, defaultRights].map(linesOf))
}

/** @param exclusive the servers that serve no other cluster, and so should have no extra users or policies */
function differences(holders: readonly ServerAcl[], exclusive: readonly ServerAcl[]): Problem[] {
  const names = new Set(exclusive.flatMap(({ users }) => Object.keys(users)))
  return [...names].sort().flatMap((user): Problem[] => {
    const found = stateDifference(holders, user) ?? policyDifference(exclusive, user)
    return found ? [{ severity: 'warning', kind: 'userDiffers', user, ...found }] : []
  })
}

type Difference = Pick<Problem, 'finding' | 'command'> | undefined

function stateDifference(holders: readonly ServerAcl[], user: string): Difference {
  const groups = brokersBy(holders, ({ users }) => stateText(entryOf(users, user)))
  if (groups.length < 2) return undefined
  const places = groups.map(([state, names]) => `${state} on ${names}`)
  return {
    finding: `User ${user} is ${places.join(', and ')}. ${REPEAT_CHANGE_ADVICE}`,
    command: ternmqCommand('acl', 'users', '--username', user),
  }
}

function policyDifference(holders: readonly ServerAcl[], user: string): Difference {
  const subject = `User:${user}`
  const [first, second] = brokersBy(holders, (holder) => policiesText(holder, subject))
  if (!first || !second) return undefined
  return {
    finding: `User ${user} has other policies on ${first[1]} than on ${second[1]}. ${REPEAT_CHANGE_ADVICE}`,
    command: ternmqCommand('acl', 'list', '--subject', subject),
  }
}

/** Groups the server names by the value that each server has. */
function brokersBy(
  holders: readonly ServerAcl[],
  valueAt: (holder: ServerAcl) => string,
): [string, string][] {
  return [...new Set(holders.map(valueAt))].map((value) => [
    value,
    namesOf(holders.filter((holder) => valueAt(holder) === value).map(({ broker }) => broker)),
  ])
}
