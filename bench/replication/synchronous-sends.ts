import { type GeneratorResult, generate } from '../raw/generator.ts'

const PRODUCERS = 64

/** Options of `synchronousSends`. */
export interface SynchronousLoad {
  readonly port: number
  /** Processes whose CPU time counts. */
  readonly pids: readonly number[]
  readonly body: number
  readonly warm: number
  readonly seconds: number
}

/** Cost, rate and latency of sends. */
export interface SendFigures {
  /** CPU time of all brokers together. */
  readonly cpuUsPerMessage: number
  readonly messagesPerS: number
  readonly p50Us: number
  readonly p99Us: number
  readonly refused: number
}

/** 64 connections of the C generator have one outstanding send each, like 64 synchronous producers. */
export async function synchronousSends(load: SynchronousLoad): Promise<SendFigures> {
  const figures = await generate({
    ...load,
    kind: 'json',
    topic: 'bench_replication',
    queues: 4,
    connections: PRODUCERS,
    window: 1,
    pids: load.pids.join(','),
  })
  return sendFiguresOf(figures)
}

export function sendFiguresOf(figures: GeneratorResult): SendFigures {
  return {
    cpuUsPerMessage: figures.serverCpuUsPerMessage,
    messagesPerS: figures.messagesPerS,
    p50Us: figures.latencyP50Us,
    p99Us: figures.latencyP99Us,
    refused: figures.refused,
  }
}
