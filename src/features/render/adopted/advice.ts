/**
 * Advises an adoption, which adds every selected member to a section. That would be wrong for a section that lists only some
 * hosts, such as a database's writer, so the advised command changes nothing.
 *
 * @param command a `recipe add` command, without `-now`
 */
export function adoptionAdvice(command: string): string {
  return `adopt the section only if it should list every selected member: preview that with '${command} -dry-run', and apply it with -now`;
}

/** Turns the value of `block.missing` into advice. A recipe stores its own command there, which ends with `-now`. */
export function missingMarkersAdvice(missing: string): string {
  const command = /^(reeve recipe add .+) -now$/.exec(missing)?.[1];
  return command === undefined ? missing : adoptionAdvice(command);
}
