import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import { medianAt, numberOf } from './report-cells.ts'

const MEMBERS_PER_MACHINE = 12
const GROUPS = 400
/** `POLL_MS` of the catalogue's feed. */
const POLL_S = 4
/** What six more groups add to each of 50,000 entries, whose values are strings in the file. */
const MORE_SHARES_MIB =
  (50_000 * 6 * ',{\\"group\\":\\"broker-100\\",\\"read\\":8,\\"write\\":8,\\"perm\\":6}'.length) / 2 ** 20

/** Extends the report of the bench `catalogue` to 100 machines, for docs/operations/sizing.md. */
export function largeCluster(report: string): string {
  const measured = (figure: string): number => numberOf(medianAt(report, { row: [figure], column: 'TernMQ' }))
  const [cpuPercent, idleMiB] = [measured('idle member: CPU, % of a core'), measured('idle member: RSS, MiB')]
  const fileMiB = measured('50,000 topics, a copy: file, MiB')
  const copyMiB = measured('50,000 topics, a copy: RSS after a start, MiB')
  const joinS = measured('50,000 topics, new group: start until it serves, s')
  const mibPerS = measured('copy of a member: MiB/s')
  const growth = 1 + MORE_SHARES_MIB / fileMiB
  const [members, larger] = [`× ${MEMBERS_PER_MACHINE} members`, `× ${shown(growth)}`]
  const perMachine = (value: number): string => shown(value * MEMBERS_PER_MACHINE)
  return table(
    ['quantity', 'measured', 'calculation', 'calculated'],
    [
      [
        'idle CPU',
        `${shown(cpuPercent)} % of a core`,
        members,
        `${perMachine(cpuPercent / 100)} cores per machine`,
      ],
      ['idle memory', `${shown(idleMiB)} MiB`, members, `${perMachine(idleMiB / 1024)} GiB per machine`],
      [
        'file of the catalogue',
        `${shown(fileMiB)} MiB`,
        `${larger} for 8 groups per topic instead of 2`,
        `${shown(fileMiB * growth)} MiB per member`,
      ],
      [
        'its memory after a start',
        `${shown(copyMiB)} MiB`,
        `${larger} ${members}`,
        `${perMachine((copyMiB * growth) / 1024)} GiB per machine`,
      ],
      ['a new group joins', `${shown(joinS)} s`, larger, `${shown(joinS * growth)} s`],
      ['polls at the idle keeper', '', `${GROUPS} groups ÷ ${POLL_S} s`, `${GROUPS / POLL_S} per s`],
      [
        'replacing a machine',
        `${shown(mibPerS)} MiB/s`,
        '1 TiB ÷ rate, one member at a time',
        `${shown(2 ** 20 / mibPerS / 3600)} hours per TiB`,
      ],
    ],
  )
}

function shown(value: number): string {
  return formatSpread(spreadOf([value]), value < 10 ? 1 : 0)
}
