import { ClientError } from '../../client/client-error.ts'
import type { BrokerAddress, BrokerChoice } from '../cluster/cluster.ts'
import { type FileAcl, type FileUser, hashedUsersAt, heldAcl } from '../cluster-file/acl-file.ts'
import { entryOf } from '../cluster-file/file-entries.ts'
import { namesOf } from '../output/rows.ts'
import { ternmq } from '../output/shell-words.ts'
import { namesrvsWithUsers } from '../users/namesrv-users.ts'
import type { Problem } from './problem.ts'
import type { Survey } from './survey.ts'

const ADVICE = 'Repeat the change that a server has missed.'

/** A master or a NameServer with its users and policies. */
interface Holder extends FileAcl {
  readonly broker: BrokerAddress
}

/** Users that differ between the masters of a cluster and its NameServers, as after a change that one has missed. */
export async function userProblems(survey: Survey, choice: BrokerChoice): Promise<Problem[]> {
  const masters = (await survey.chosen(choice)).filter(({ brokerId }) => brokerId === 0)
  if (choice.broker !== undefined) return []
  const holdersOf = async (servers: readonly BrokerAddress[]): Promise<Holder[]> =>
    (await Promise.all(servers.map((server) => holderOf(survey, server)))).flat()
  // a silent NameServer is a problem of its own
  const namesrvs = await holdersOf(await namesrvsWithUsers(survey, () => undefined))
  const isShared = new Set((await survey.brokers()).map(({ cluster }) => cluster)).size > 1
  const clusters = [...new Set(masters.map(({ cluster }) => cluster))]
    .map((name) => masters.filter(({ cluster }) => cluster === name))
    .filter((brokers) => brokers.length + namesrvs.length > 1)
  const found = clusters.map(async (brokers) => {
    const own = await holdersOf(brokers)
    const all = [...own, ...namesrvs]
    const problems = differences(all, isShared ? own : all)
    // users with only hashes stay within their broker name
    const hashed = await hashedUsersAt(survey, problems.length > 0 ? brokers : [])
    return problems.filter(({ user = '' }) => !hashed.has(user))
  })
  return (await Promise.all(found)).flat()
}

/** Empty if the broker has no users, or does not show them. */
async function holderOf(survey: Survey, broker: BrokerAddress): Promise<Holder[]> {
  try {
    const acl = await heldAcl(survey, broker.address)
    return acl && Object.keys(acl.users).length > 0 ? [{ ...acl, broker }] : []
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    // the caller may not list them, or the broker is silent, which is a problem of its own
    return []
  }
}

function stateText(user: FileUser | undefined): string {
  if (!user) return 'missing'
  const type = user.type === 'Super' ? 'super user' : 'normal user'
  return user.status === 'disable' ? `a disabled ${type}` : `a ${type}`
}

/** Equal if the policies are. The order of policies, actions and addresses has no meaning. */
function policiesText({ defaultRights, rights }: FileAcl, subject: string): string {
  const linesOf = (table: FileAcl['rights']): string[] =>
    Object.entries(entryOf(table, subject) ?? {})
      .map(([resource, { actions, decision, from }]) =>
        JSON.stringify([resource, decision, actions.toSorted(), from.toSorted()]),
      )
      .sort()
  return JSON.stringify([rights, defaultRights].map(linesOf))
}

/** @param exclusive the holders that serve no other cluster, and so have no further users and policies */
function differences(holders: readonly Holder[], exclusive: readonly Holder[]): Problem[] {
  const names = new Set(exclusive.flatMap(({ users }) => Object.keys(users)))
  return [...names].sort().flatMap((user): Problem[] => {
    const found = stateDifference(holders, user) ?? policyDifference(exclusive, user)
    return found ? [{ severity: 'warning', kind: 'userDiffers', user, ...found }] : []
  })
}

type Difference = Pick<Problem, 'finding' | 'command'> | undefined

function stateDifference(holders: readonly Holder[], user: string): Difference {
  const groups = brokersBy(holders, ({ users }) => stateText(entryOf(users, user)))
  if (groups.length < 2) return undefined
  const places = groups.map(([state, names]) => `${state} on ${names}`)
  return {
    finding: `User ${user} is ${places.join(', and ')}. ${ADVICE}`,
    command: ternmq('acl', 'users', '--username', user),
  }
}

function policyDifference(holders: readonly Holder[], user: string): Difference {
  const subject = `User:${user}`
  const [first, second] = brokersBy(holders, (holder) => policiesText(holder, subject))
  if (!first || !second) return undefined
  return {
    finding: `User ${user} has other policies on ${first[1]} than on ${second[1]}. ${ADVICE}`,
    command: ternmq('acl', 'list', '--subject', subject),
  }
}

/** Each value, with the names of the brokers that have it. */
function brokersBy(holders: readonly Holder[], valueAt: (holder: Holder) => string): [string, string][] {
  return [...new Set(holders.map(valueAt))].map((value) => [
    value,
    namesOf(holders.filter((holder) => valueAt(holder) === value).map(({ broker }) => broker)),
  ])
}
