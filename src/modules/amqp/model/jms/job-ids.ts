/** ActiveMQ's property with the id of a delayed send. */
export const JOB_PROPERTY = 'scheduledJobId'

export function jobIdOf(ticket: number): string {
  return `ID:job-${ticket}`
}

/** Extracts the ticket number from a job id. Returns NaN for an id of another form. */
export function ticketOf(jobId: string): number {
  return Number(/^ID:job-(\d{1,15})$/.exec(jobId)?.[1])
}
