"""Reads the program's commands and options from its --help, which it prints from its option tables."""
import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

OPTION = re.compile(r'  (--[\w-]+)(?: (\S.*?))?  +(.*)')
SUBCOMMAND = re.compile(r'^  ([a-z][a-z-]*) +\S', re.M)


@dataclass
class Option:
    flag: str
    value: str   # Its placeholder; empty for a switch.
    help: str


@dataclass
class Command:
    words: tuple[str, ...]   # After "ringstack".
    usage: str
    description: str
    options: list[Option]
    verbs: list[str]         # The fixed words that may come next.


def read_help(program: str, *arguments: str) -> str:
    result = subprocess.run([program, *arguments, '--help'], capture_output=True, text=True, stdin=subprocess.DEVNULL)
    return result.stdout if result.returncode == 0 else ''


def parse(words: tuple[str, ...], text: str) -> Command:
    lines = text.splitlines()
    usage = next(line for line in lines if line.startswith('usage: '))
    options = [Option(match[1], match[2] or '', match[3]) for line in lines if (match := OPTION.fullmatch(line))]
    description = '\n'.join(line for line in lines if line != usage and not OPTION.fullmatch(line))
    operands = usage.split(maxsplit=len(words) + 2)[-1]
    verbs = SUBCOMMAND.findall(text) if 'COMMAND' in usage else re.findall(r'(?<![\w-])[a-z][a-z-]+', operands)
    return Command(words, usage.removeprefix('usage: '), re.sub(r'\n{3,}', '\n\n', description).strip('\n'), options,
                   list(dict.fromkeys(verbs)))


def walk(program: str, words: tuple[str, ...] = (), aliases: bool = False) -> Iterator[Command]:
    """Yields a command and those below it. A ring command has two forms when --data makes it act on a cluster."""
    forms = [read_help(program, *words)]
    if not forms[0]:
        raise RuntimeError(f'`ringstack {" ".join(words)} --help` failed')
    if len(words) == 2:
        forms.append(read_help(program, *words, '--data', 'DIR'))
    for text in dict.fromkeys(filter(None, forms)):
        command = parse(words, text)
        if not aliases and command.usage.split()[1:len(words) + 1] != list(words):
            continue   # An alias: the command that it stands for has its own section.
        yield command
        for verb in command.verbs if 'COMMAND' in command.usage else ():
            yield from walk(program, (*words, verb), aliases)
