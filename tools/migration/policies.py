"""Rewrites a MinIO policy so that it allows here what it allowed there.

MinIO checks fewer actions than AWS, and matches a bucket as "NAME/". What has no exact translation is named, and
errs towards denying."""
import json
import re
from collections.abc import Iterator
from typing import Any

from migration.client import Json

ARN = 'arn:aws:s3:::'
PARENT_TAG = 'minio-parent'
Table = dict[str, list[str]]


def table(same: str, **more: str) -> Table:
    """MinIO's actions, each with the actions that stand for the same requests here."""
    return {**{name: [name] for name in same.split()}, **{name: ours.split() for name, ours in more.items()}}


ON_OBJECTS = table(
    'AbortMultipartUpload ListMultipartUploadParts PutObject GetObjectAttributes GetObjectVersionAttributes '
    'BypassGovernanceRetention GetObjectRetention PutObjectRetention GetObjectLegalHold PutObjectLegalHold',
    GetObject='GetObject GetObjectVersion', DeleteObject='DeleteObject DeleteObjectVersion',
    GetObjectTagging='GetObjectTagging GetObjectVersionTagging',
    PutObjectTagging='PutObjectTagging PutObjectVersionTagging',
    DeleteObjectTagging='DeleteObjectTagging DeleteObjectVersionTagging')
ON_BUCKETS = table(
    'CreateBucket DeleteBucket PutBucketPolicy DeleteBucketPolicy GetBucketPolicyStatus GetBucketLocation '
    'ListBucketVersions ListBucketMultipartUploads GetBucketNotification PutBucketNotification '
    'GetLifecycleConfiguration PutLifecycleConfiguration GetBucketObjectLockConfiguration '
    'PutBucketObjectLockConfiguration GetEncryptionConfiguration PutEncryptionConfiguration GetBucketVersioning '
    'PutBucketVersioning GetReplicationConfiguration PutReplicationConfiguration',
    ListBucket='ListBucket ListBucketVersions', GetBucketCors='GetBucketCORS', PutBucketCors='PutBucketCORS',
    GetBucketTagging='GetBucketTagging ListTagsForResource',
    PutBucketTagging='PutBucketTagging TagResource UntagResource',
    GetBucketPolicy='GetBucketPolicy GetBucketAcl GetBucketWebsite GetAccelerateConfiguration '
                    'GetBucketRequestPayment GetBucketLogging')
PRIVATE_ACL = {'StringEquals': {'s3:x-amz-acl': ['private', 'bucket-owner-full-control']}}
TAGGED_UPLOAD = {'Null': {'s3:x-amz-tagging': ['false']}}
# Keys whose value MinIO derives from what does not exist here.
FOREIGN_KEY = re.compile('jwt:|ldap:|sts:|svc:|aws:groups|aws:principaltype|s3:locationconstraint', re.I)
# Those of them that the session of a company login has here too. MinIO rewrites DNs, so keys that hold one are not.
LOGIN_KEY = re.compile('jwt:|ldap:username$', re.I)
# Keys that name the user of a company login by another value here than in MinIO.
USER_KEY = 'aws:username|aws:userid|ldap:user'
USER_VARIABLE = re.compile(rf'\$\{{(?:{USER_KEY})\}}', re.I)
# Where a request has none of these, MinIO sees an empty text and AWS no key.
NEVER_MISSING = 's3:versionid', 'aws:referer', 'aws:useragent'


def listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [] if value is None else [value]


def fits(pattern: str, text: str) -> bool:
    return re.fullmatch(re.escape(pattern).replace(r'\*', '.*').replace(r'\?', '.'), text) is not None


def covers(statement: Json, action: str) -> bool:
    patterns = listed(statement.get('Action') or statement.get('NotAction'))
    named = any(fits(pattern, 's3:' + action) for pattern in patterns)
    named |= action == 'GetObject' and 's3:GetObjectVersion' in patterns
    return named == bool(statement.get('Action'))


def actions(statement: Json, among: Table) -> list[str]:
    return [ours for name in among if covers(statement, name) for ours in among[name]]


def bucket_patterns(pattern: str) -> list[str]:
    """Patterns for the names of the buckets that a user's policy means by this one."""
    stem = pattern.rstrip('*')
    found = [stem[:-1]] if stem.endswith(('/', '?')) else []
    if stem != pattern:
        found.append(stem + '*')
    elif '*' not in pattern and '?' not in pattern:
        found.append(pattern)
    return [name for name in found if name and '/' not in name]


def untranslatable(statement: Json, login: str) -> Iterator[str]:
    for operator, keys in (statement.get('Condition') or {}).items():
        for key, values in keys.items():
            on_empty = operator == 'Null' or any(not str(value).strip('*') for value in listed(values))
            foreign = FOREIGN_KEY.match(key) and not (login and LOGIN_KEY.match(key))
            names_user = login and (re.fullmatch(USER_KEY, key, re.I) or USER_VARIABLE.search(json.dumps(values)))
            if foreign or names_user or (key.lower() in NEVER_MISSING and on_empty):
                yield key


def with_condition(condition: Json, more: Json) -> Json:
    """Where both test one key in one way, the policy's own test stays."""
    return {operator: {**more.get(operator, {}), **condition.get(operator, {})} for operator in {**condition, **more}}


class Translation:
    def __init__(self, anonymous: bool, login: str = '') -> None:
        self.anonymous, self.login = anonymous, login
        self.statements: list[Json] = []
        self.differences: list[str] = []

    def emit(self, effect: str, names: list[str], key: str, patterns: list[str], condition: Json) -> None:
        if key == 'NotResource' and not patterns:
            key, patterns = 'Resource', ['*']
        if not names or not patterns:
            return
        statement: Json = {'Effect': effect, 'Action': sorted({'s3:' + name for name in names})}
        if self.anonymous:
            statement['Principal'] = '*'
            condition = with_condition(condition, {'StringEquals': {'aws:PrincipalType': 'Anonymous'}})
        if condition:
            statement['Condition'] = condition
        resources = {ARN + pattern for pattern in patterns}
        # Policies have a size limit, and the lists of actions are long.
        for other in self.statements:
            if key == 'Resource' and other == {**statement, key: other.get(key)}:
                other[key] = sorted(resources.union(other[key]))
                return
        self.statements.append({**statement, key: sorted(resources)})

    def condition_of(self, number: int, statement: Json) -> Json | None:
        """None: the statement is left out."""
        keys = sorted(set(untranslatable(statement, self.login)))
        condition: Json = statement.get('Condition') or {}
        if not keys:
            return condition
        denies = statement['Effect'] == 'Deny'
        outcome = 'denies without it' if denies else 'is left out'
        self.differences.append(f'statement {number} has a condition on {", ".join(keys)}, and {outcome}')
        if not denies:
            return None
        rest = {operator: {key: value for key, value in tests.items() if key not in keys}
                for operator, tests in condition.items()}
        return {operator: tests for operator, tests in rest.items() if tests}

    def add(self, number: int, statement: Json) -> None:
        others = [name for name in listed(statement.get('Action')) if name.startswith(('admin:', 'kms:', 'sts:'))]
        if others:
            self.differences.append(f"statement {number} is about MinIO's own API ({', '.join(sorted(others))})")
        condition = self.condition_of(number, statement)
        if condition is None:
            return
        effect, key = statement['Effect'], 'NotResource' if statement.get('NotResource') else 'Resource'
        objects = [name.removeprefix(ARN) for name in listed(statement.get(key))
                   if name == '*' or name.startswith(ARN)]
        if self.login and any(USER_VARIABLE.search(pattern) for pattern in objects):
            objects = self.without_user(number, statement, objects)
            if not objects and (key, effect) != ('NotResource', 'Deny'):
                return
        if not self.login and re.search(r'\$\{(jwt|ldap):', json.dumps(statement)):
            self.differences.append(f'statement {number} has a variable of OpenID or LDAP, which matches nothing')
        if self.anonymous:
            buckets = [pattern for pattern in objects if '/' not in pattern]
        else:
            buckets = [name for pattern in objects for name in bucket_patterns(pattern)]
        on_objects, on_buckets = actions(statement, ON_OBJECTS), actions(statement, ON_BUCKETS)
        if effect == 'Deny':
            on_objects += self.further_denials(number, statement)
        self.emit(effect, on_objects, key, objects, condition)
        self.emit(effect, on_buckets, key, buckets, condition)
        if covers(statement, 'GetBucketPolicy'):
            self.emit(effect, ['GetObjectAcl', 'GetObjectVersionAcl'], key, [name + '/*' for name in buckets],
                      condition)
        if (not self.anonymous and covers(statement, 'ListAllMyBuckets')
                and any(fits(pattern, '/') for pattern in objects) == (key == 'Resource')):
            self.emit(effect, ['ListAllMyBuckets'], 'Resource', ['*'], condition)
        # MinIO asks for no further right when a request brings tags or a private ACL, as rclone's do.
        if effect == 'Allow' and 'PutObject' in on_objects:
            self.emit(effect, ['PutObjectAcl'], key, objects, with_condition(condition, PRIVATE_ACL))
            if 'PutObjectTagging' not in on_objects:
                self.emit(effect, ['PutObjectTagging'], key, objects, with_condition(condition, TAGGED_UPLOAD))
        if effect == 'Allow' and {'CreateBucket', 'PutBucketPolicy'} & set(on_buckets):
            self.emit(effect, ['PutBucketAcl'], key, buckets, with_condition(condition, PRIVATE_ACL))

    def without_user(self, number: int, statement: Json, objects: list[str]) -> list[str]:
        """A pattern that gives rights is left out, and one that takes them covers every user."""
        self.differences.append(f'statement {number} names the user by a variable that has another value here, and '
                                + ('denies more' if statement['Effect'] == 'Deny' else 'allows less'))
        if (statement['Effect'] == 'Deny') == bool(statement.get('NotResource')):
            return [pattern for pattern in objects if not USER_VARIABLE.search(pattern)]
        return [USER_VARIABLE.sub('*', pattern) for pattern in objects]

    def further_denials(self, number: int, statement: Json) -> list[str]:
        if covers(statement, 'ListBucket') != covers(statement, 'ListBucketVersions'):
            self.differences.append(f'statement {number} denies listing versions here; MinIO lists them for '
                                    'whoever has either s3:ListBucket or s3:ListBucketVersions')
        if covers(statement, 'PutObjectTagging') and not covers(statement, 'PutObject'):
            self.differences.append(f'statement {number} also denies uploads with tags here')
        names = ['GetObjectAttributes', 'GetObjectVersionAttributes'] if covers(statement, 'GetObject') else []
        if covers(statement, 'DeleteObjectVersion') and not self.anonymous:
            names.append('DeleteObjectVersion')
        return names

    def document(self) -> str:
        if not self.statements:
            return ''
        return json.dumps({'Version': '2012-10-17', 'Statement': self.statements}, separators=(',', ':'),
                          ensure_ascii=False)


def translate(policy: Json, parent: str = '', login: str = '') -> tuple[str, list[str]]:
    """The policy of a user, or of a service account of 'parent', and how it differs. Empty: nothing is left.

    'login' is 'ldap' or 'oidc' for the users of a company login."""
    if login == 'ldap':
        text = re.sub(r'("|\$\{)aws:user(?:name|id)(?=":|\})', r'\1ldap:username', json.dumps(policy), flags=re.I)
        policy = json.loads(text)
    translation = Translation(anonymous=False, login=login)
    for number, statement in enumerate(listed(policy.get('Statement')), 1):
        translation.add(number, statement)
    # To MinIO a user's ID is its name, and a service account has its parent's.
    document = translation.document().replace('aws:userid', 'aws:username')
    if parent:
        document = document.replace('${aws:username}', json.dumps(parent)[1:-1])
        document = document.replace('"aws:username":', f'"aws:PrincipalTag/{PARENT_TAG}":')
    return document, translation.differences


def translate_bucket_policy(policy: Json) -> tuple[str, list[str]]:
    """MinIO applies a bucket's policy only to requests without a signature."""
    translation = Translation(anonymous=True)
    for number, statement in enumerate(listed(policy.get('Statement')), 1):
        principal = statement.get('Principal')
        if '*' in listed(principal.get('AWS') if isinstance(principal, dict) else principal):
            translation.add(number, statement)
        else:
            translation.differences.append(f'statement {number} names users, and has no effect in MinIO')
    return translation.document(), translation.differences
