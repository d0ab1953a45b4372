import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Machine, machineLine } from '../measure/machine.ts'
import { table } from '../measure/report.ts'
import { figuresReport } from '../parts/figures.ts'
import { excerptOf } from './excerpt.ts'

const machine: Machine = {
  record: 'machine',
  at: '2027-01-03T02:03:00.000Z',
  cores: 2,
  cpu: 'Some(R) CPU',
  memoryGiB: 24,
  kernel: '6.1.0',
  load: 0.5,
  node: 'v20.20.2',
  java: 'openjdk version "17.0.15" 2025-04-15',
  ternmq: '1.0.0 (1234567)',
  command: 'npm run bench -- amqp --only a --write page.md',
}

const ORIGIN = 'Commit 1234567, 2 cores (Some(R) CPU), 24 GiB, Node v20.20.2'

describe('excerptOf', () => {
  it('keeps the chosen rows and columns, and joins the commands of one commit and machine', () => {
    const figure = (label: string, name: string, value: number) => ({
      record: 'amqp',
      label,
      figure: name,
      value,
      goal: '',
    })
    const report = figuresReport(
      { peer: 'RabbitMQ 4.2.5' },
      [machine, { ...machine, command: 'npm run bench -- amqp --only b' }],
      [
        ...[figure('ternmq', 'rate', 30), figure('peer', 'rate', 10)],
        ...[figure('ternmq', 'detail', 2), figure('peer', 'detail', 1)],
        figure('ternmq', 'restart', 5),
      ],
    )
    const excerpt = excerptOf(report, [
      { columns: ['figure', 'TernMQ', 'RabbitMQ'], keeps: ([name]) => name !== 'detail' },
      { columns: ['figure', 'TernMQ'] },
    ])
    assert.deepEqual(excerpt.split('\n\n'), [
      table(['figure', 'TernMQ', 'RabbitMQ 4.2.5'], [['rate', '30', '10']]),
      table(['figure', 'TernMQ'], [['restart', '5']]),
      `${ORIGIN}, \`npm run bench -- amqp --only a\`, \`npm run bench -- amqp --only b\`.`,
    ])
  })

  it('keeps the warnings of a report, but not the captions of its tables', () => {
    const [rates, warning] = [table(['rate'], [['1']]), 'Run 1 of ternmq: the leader changed.']
    const report = [machineLine(machine), 'Figures, median over the runs.', rates, warning].join('\n\n')
    assert.deepEqual(excerptOf(report, [{ columns: ['rate'] }]).split('\n\n'), [rates, warning, `${ORIGIN}.`])
  })

  it('refuses to publish an empty report', () => {
    assert.throws(() => excerptOf(table(['rate'], [['1']]), [{ columns: ['renamed'] }]), /no row/)
  })
})
