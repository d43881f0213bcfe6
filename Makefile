# Ringstack. `make help` lists the targets; CONTRACT: `make run`, `make test`.
# ARCH=arm64 cross-builds: docs/operations/arm64.md.
NATIVE  := $(shell dpkg --print-architecture 2>/dev/null)
ARCH     = $(NATIVE)
CROSS    = $(if $(filter-out $(NATIVE),$(ARCH)),aarch64-linux-gnu-)
PKG_CONFIG = pkg-config
ifneq ($(CROSS),)
SYSROOT  = $(CURDIR)/build/arm64/sysroot
SYSLIB   = $(SYSROOT)/usr/lib/aarch64-linux-gnu
PKG_CONFIG = PKG_CONFIG_SYSROOT_DIR=$(SYSROOT) PKG_CONFIG_LIBDIR=$(SYSLIB)/pkgconfig:$(SYSROOT)/usr/share/pkgconfig pkg-config
$(if $(filter arm64,$(ARCH)),,$(error ARCH=$(ARCH): only arm64 can be cross-built))
$(if $(filter-out all deb container programs test-unit $(or $(B),build)/%,$(MAKECMDGOALS)),$(error ARCH=arm64 works with the targets all, deb, container and test-unit))
$(if $(wildcard $(SYSROOT)),,$(error ARCH=arm64: run 'tools/install-deps arm64' first))
endif
# Everything that is built goes under $(B).
B       ?= build$(if $(CROSS),/arm64)
V       ?= 0
Q        = $(if $(filter 0,$(V)),@,)
ifeq ($(origin CC),default)
CC       = $(CROSS)gcc
endif
# Used if it is installed; CCACHE= turns it off.
ifeq ($(origin CCACHE),undefined)
CCACHE  := $(shell command -v ccache)
endif
SAN     ?=
# What `ringstack --version` shows. A tree without .git, such as that of the image, gets it on the command line.
COMMIT   = $$(git rev-parse --short=8 HEAD 2>/dev/null)
ROOMS    = base proto ring storage control cluster identity proxy compute admin tools/sim cmd

DEPS     = libuv libprotobuf-c rocksdb libxxhash jansson openssl expat libargon2 libzstd liblz4 libarchive libvirt libvirt-qemu libmnl libnftables \
           libcurl liburing libpcre2-8 libseccomp yaml-0.1 ldap cjose icu-uc zlib
# Debian 13 ships llhttp as a library, Debian 12 only as sources.
LLHTTP  ?= /usr/share/llhttp
LLHTTP_INC ?= /usr/share/include/llhttp
ifeq ($(shell $(PKG_CONFIG) --exists libllhttp 2>/dev/null && echo yes),yes)
DEPS    += libllhttp
else
LLHTTP_O = $(addprefix $(B)/obj/llhttp/,llhttp.o api.o http.o)
LLHTTP_CFLAGS = -I$(LLHTTP_INC)
endif

OPT     ?= $(if $(SAN),-O1,-O2)
# A newer compiler's new warning must not stop a user's build, so only CI sets WERROR.
WARN     = -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wvla $(if $(WERROR),-Werror)
# Debian's hardening flags (dpkg-buildflags, hardening=+all). FORTIFY needs optimisation, and hides calls from the sanitizers.
HARDEN   = -fPIE -fstack-protector-strong -fstack-clash-protection -Wformat -Werror=format-security \
           $(if $(or $(SANFLAGS),$(filter -O0,$(OPT))),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
CPPFLAGS ?=
PKG_CFLAGS := $(shell $(PKG_CONFIG) --cflags $(DEPS) libisal 2>/dev/null)
PKG_LIBS := $(shell $(PKG_CONFIG) --libs $(DEPS) 2>/dev/null)
CPPFLAGS_ALL = $(CPPFLAGS) -D_GNU_SOURCE -I. -I$(B)/gen $(LLHTTP_CFLAGS) $(PKG_CFLAGS)
DEBUG   ?= -g
CFLAGS   = -std=gnu17 $(OPT) $(DEBUG) -fno-omit-frame-pointer -fno-strict-aliasing -pthread $(WARN) $(HARDEN) $(SANFLAGS)
LDLIBS   = $(PKG_LIBS) -lisal -lboost_context -lcrypt -lm -pthread -lstdc++
comma   := ,
ifneq ($(SAN),)
# Line numbers are all that a report needs. At -O1 the compiler knows too little of ranges to judge truncation.
SANFLAGS = -fsanitize=$(SAN) -fno-sanitize-recover=all -g1 -Wno-format-truncation
B       := $(B)/san-$(subst $(comma),-,$(SAN))
# Where no data flows, compiling takes longer than running. -Og is quicker and has the same checks, but its warnings are guesses.
$(foreach d,admin cluster cmd compute identity proxy/aws proxy/block/api proxy/iam proxy/kms proxy/object_job proxy/s3 proxy/swift,$(B)/obj/$(d)/%.o $(B)/obj/tests/$(d)/%.o): \
  SANFLAGS += -Og -Wno-error
endif
LDFLAGS  = -pie -Wl,-z,relro,-z,now,-z,noexecstack $(SANFLAGS) $(EXTRA_LDFLAGS)

# There are hundreds of test programs, and lld links each in a third of the time.
TEST_LD  = $(if $(shell command -v ld.lld),-fuse-ld=lld)

# As on x86-64, char has a sign and each product is rounded, so that the nodes of a mixed cluster compute the same rings.
ifeq ($(ARCH),arm64)
CFLAGS  += -fsigned-char -ffp-contract=off
endif
ifneq ($(CROSS),)
CFLAGS  += --sysroot=$(SYSROOT) -DTEST_EMULATED
LDFLAGS += -L$(SYSLIB) -Wl,-rpath-link,$(SYSLIB)
# A cross compiler does not look for lld in the PATH.
TEST_LD += $(addprefix -B,$(dir $(shell command -v ld.lld)))
endif

PROTOS   = $(wildcard proto/*.proto)
GEN_C    = $(PROTOS:proto/%.proto=$(B)/gen/proto/%.pb-c.c)
GEN_H    = $(GEN_C:.c=.h)
PAGES_C  = build/dashboard/files.c
REFERENCE = build/reference/commands.md
ROOM_C  := $(foreach r,$(filter-out cmd,$(ROOMS)),$(shell find $(r) -name '*.c' 2>/dev/null))
CMD_C   := $(wildcard cmd/*.c cmd/*/*.c)
CMD_O    = $(CMD_C:%.c=$(B)/obj/%.o) $(PAGES_C:%.c=$(B)/obj/%.o)
NO_PAGES_O = $(CMD_C:%.c=$(B)/obj/%.o) $(B)/obj/dashboard/no_pages.o
LIB_O    = $(ROOM_C:%.c=$(B)/obj/%.o) $(GEN_C:$(B)/gen/%.c=$(B)/obj/gen/%.o) $(LLHTTP_O)
LIB      = $(B)/libringstack.a
TESTLIB_O = $(patsubst %.c,$(B)/obj/%.o,$(filter-out tests/lib/replay_main.c tests/lib/fake_%.c,$(wildcard tests/lib/*.c)))
TESTLIB  = $(B)/libtests.a
TESTS_C := $(shell find tests -name '*_test.c' 2>/dev/null | sort)
TESTS    = $(TESTS_C:tests/%.c=$(B)/tests/%)

FUZZ_C  := $(shell find tests/fuzz -name '*_fuzz.c' 2>/dev/null)
REPLAY   = $(FUZZ_C:tests/%.c=$(B)/tests/%)
FUZZER_B = $(B)/fuzz
# Too slow for `make test`: it boots several guests under emulation.
API_LONG = tests/api/server/server_move_test.py
API     := $(filter-out $(API_LONG),$(sort $(wildcard tests/api/*/*_test.py)))
PROJECT := $(sort $(wildcard tests/compat/*_test.py tests/docs/*_test.py) tests/tools/conformance_test.py tests/tools/monitoring_test.py tests/tools/runner_test.py tests/tools/release_test.py tests/tools/explain_test.py tests/tools/affected_test.py tests/tools/advice_test.py tests/bench/method_test.py)
LONG    := $(API_LONG) $(sort $(wildcard tests/long/*/*_test.py))
CLUSTER  = tests/cluster/links_test.py tests/cluster/remove_policy_test.py tests/cluster/ok_to_stop_test.py tests/cluster/placement_test.py tests/cluster/zone_test.py tests/cluster/one_cloud_test.py tests/soak/checker_test.py tests/cluster/garbage_test.py tests/cluster/load_test.py tests/cluster/clock_test.py tests/cluster/health_truth_test.py tests/cluster/cluster_test.py tests/cluster/address_test.py
ROUTES   = $(B)/tests/api/common/routes
FAULTS   = $(B)/tests/cluster/faults.so
PAGES   := $(sort $(wildcard tests/dashboard/*_test.*))
WEB     := $(sort $(wildcard tests/web/*_test.py)) tests/web/gate.py
T       ?=
N       ?= 200
J       ?= 2
ASAN     = $(B)/san-address-undefined
# Tests at a time: they wait for a third of theirs, for disks and time-outs.
TEST_J  ?= $(shell expr $(J) \* 3 / 2)
SUDO     = $(if $(filter 0,$(shell id -u)),,sudo --preserve-env=MIRROR,http_proxy,https_proxy)
# Tests run as root in a network namespace with no route out. With ISOLATE= they run as the caller, and those that need root fail or skip.
ISOLATE ?= tools/isolate
RUN_TESTS = mkdir -p $(B)/logs && B=$(B) $(ISOLATE) tools/run-tests --log $(B)/logs
WITH     = $(foreach p,$(2),$(if $(findstring $(1),$(p)),$(p)))
PICK     = $(filter-out $(if $(NOT),$(call WITH,$(NOT),$(1))),$(if $(T),$(call WITH,$(T),$(1)),$(1)))
EVERY_TEST = $(PROJECT) $(API) $(TESTS) $(PAGES) $(REPLAY) $(CLUSTER)
SLOW_UNIT  = $(foreach t,control/etcd control/large_txn control/marker control/store proxy/block/disk/disk proxy/block/disk/pressure \
             storage/device/kv_repair storage/repair/catch_up storage/repair/mend storage/repair/return tools/sim/scenario_seeds,$(B)/tests/$(t)_test)
MAIN_TESTS = $(addprefix tests/,$(shell grep '^[a-z]' tests/main.txt)) $(filter-out $(SLOW_UNIT),$(TESTS)) $(PAGES) $(REPLAY)
# For .ci/run, which builds the sanitized programs meanwhile. It runs those of the simulator at a low priority, since they only compute.
CI_TESTS   = $(EVERY_TEST) $(WEB) tests/clients/clients_test.py $(addprefix san:,$(API_SAN) $(B)/san-thread/loops_test) \
             $(patsubst $(B)/%,san:$(ASAN)/%,$(filter-out $(B)/tests/tools/sim/%,$(TESTS) $(REPLAY)))
NEED_GUEST = $(B)/tests/compute/server/hypervisor/guest_test $(foreach d,image program server,tests/api/$(d)/%) \
             tests/api/storage/object_cache_test.py tests/api/volume/nbd_relay_test.py
ifneq ($(CROSS),)
# The slowest run only if T picks them. The others need libvirt, the network of a compute host, or what QEMU lacks: seccomp (child),
# a program that executes itself (kv_repair), a recvmmsg that stores its length even if the caller is killed (loan),
# a whole TCP_INFO (conn_bulk), and SO_BUF_LOCK (conn_buffers).
NOT_EMULATED := $(if $(T),,$(filter-out %/kv_repair_test,$(SLOW_UNIT))) \
                $(foreach t,compute/network/agent/agent compute/network/agent/ruleset compute/server/hypervisor/guest compute/server/hypervisor/life \
                  compute/network/agent/dns_relay compat/halt_mark base/child base/schedule/conn_bulk base/schedule/conn_buffers \
                  storage/device/kv_repair proxy/block/nbd/loan,$(B)/tests/$(t)_test)
TESTS   := $(filter-out $(NOT_EMULATED),$(TESTS))
PAGES   :=
TEST_S  ?= 3600
endif
NEED_ROOT  = $(NEED_GUEST) $(foreach t,agent dns_relay ruleset,$(B)/tests/compute/network/agent/$(t)_test) $(PROJECT) $(API) $(CLUSTER)
GUEST_FOR  = $(if $(filter $(NEED_GUEST),$(1)),build/guest/guest.qcow2)
# Runs these programs. It asks for root only if one of them needs it.
RUN_THESE  = mkdir -p $(B)/logs && B=$(B) $(if $(or $(if $(SUDO),,root),$(filter $(NEED_ROOT),$(1))),$(ISOLATE)) \
             tools/run-tests --jobs $(TEST_J) $(if $(TEST_S),--timeout $(TEST_S)) $(if $(CROSS),--emulator tools/arm64/run) \
             --log $(B)/logs --sanitized $(ASAN) $(1)
AFFECTED   = tools/affected $(if $(FROM),--from $(FROM))
# `make quick` starts no unit tests of other folders beyond this time.
QUICK_S ?= 120

.SECONDARY:
.DELETE_ON_ERROR:
.PHONY: quick quick-tests soak container test-long long-programs previous-release test-release list-long lint-quick lint-slow lint-compile print-cflags image test-images stock-hosts all run test test-all test-repeat test-unit test-api test-api-san test-threads sanitized test-clients test-cluster test-web conformance-nfs conformance-s3 conformance-swift conformance-tempest programs lint fmt bench deb sim sim-mutants backup-mutants model fuzz fuzzers check again clean help deps-build deps-test

## all: build bin/ringstack (installs nothing)
all: $(if $(CROSS),$(B),bin)/ringstack $(B)/compile_commands.json

## run: install what is missing, build, start a whole cloud in the foreground (ARGS='--port-base 15000 ...')
run:
	$(Q)tools/install-deps build run cli
	$(Q)$(MAKE) --no-print-directory -j$(J) INSTALL=1 all
	$(Q)exec bin/ringstack dev --data data --log-to-file $(ARGS)

## quick: build, lint the files that differ from the merge base (FROM=branch), and run the tests that they affect
quick: deps-build
	$(Q)tools/install-deps test lint dashboard
	$(Q)$(MAKE) --no-print-directory -j$(J) INSTALL=1 all programs
	$(Q)tools/tidy
	$(Q)tools/layers.py $(B)
	$(Q)set -e; files=$$($(AFFECTED)); [ -z "$$files" ] || tools/lint $$files; case " $$files" in *" dashboard/"*) dashboard/check ;; esac
	$(Q)picked=$$($(AFFECTED) --log $(B)/logs --seconds $$(($(QUICK_S) * $(TEST_J))) $(call PICK,$(EVERY_TEST))) && \
	  $(MAKE) --no-print-directory quick-tests PICKED="$$picked"
quick-tests: $(call GUEST_FOR,$(PICKED))
	$(Q)$(if $(PICKED),$(call RUN_THESE,$(PICKED)),true)

## test: install what is missing, build, run the main tests of every service (T=pattern picks, also from test-all; SAN=address or undefined)
## test-all: the tests that `make test` leaves out, apart from the long drills
test: THESE = $(call PICK,$(if $(WHOLE_CI),$(CI_TESTS),$(if $(T),$(EVERY_TEST),$(sort $(MAIN_TESTS)))))
test-all: THESE = $(call PICK,$(filter-out $(MAIN_TESTS),$(EVERY_TEST)))
test test-all: deps-build deps-test
	$(Q)$(MAKE) --no-print-directory -j$(J) INSTALL=1 $(call GUEST_FOR,$(THESE)) all programs
	$(Q)$(call RUN_THESE,$(THESE))

## test-repeat: the tests of test and test-all, ROUNDS times on busy cores; stops at a round that fails (T=pattern picks)
test-repeat: THESE = $(call PICK,$(EVERY_TEST))
test-repeat: deps-build deps-test
	$(Q)$(MAKE) --no-print-directory -j$(J) INSTALL=1 $(call GUEST_FOR,$(THESE)) all programs
	$(Q)for round in $$(seq $(or $(ROUNDS),5)); do echo "round $$round"; $(call RUN_THESE,--busy $(J) $(THESE)) || exit 1; done

## test-long: drills that take minutes each: three hosts from the package, UEFI, the golden path (T=pattern picks)
ARM64_DRILL = $(call PICK,tests/long/program/arm64_test.py)
# tools/test-release makes long-programs once, and then runs drills side by side with BUILT=1. So a lock guards what two drills build.
ONE_BUILDS = mkdir -p build && flock build/$(1).lock $(MAKE) --no-print-directory T=
test-long: $(if $(BUILT),,long-programs)
	$(Q)$(if $(ARM64_DRILL),tools/install-deps arm64 && $(MAKE) --no-print-directory -j$(J) ARCH=arm64 B=build/arm64 deb build/arm64/tests/long/program/arm64_vectors)
	$(Q)$(if $(call PICK,tests/long/server/stock_host_test.py tests/long/server/pci_passthrough_test.py),$(call ONE_BUILDS,stock) stock-hosts)
	$(Q)$(if $(call PICK,tests/long/server/machine_import_test.py tests/long/server/machine_import_boot_test.py),$(call ONE_BUILDS,installed) build/guest/installed.raw)
	$(Q)$(if $(call PICK,tests/long/health/monitoring_test.py),tools/install-deps web)
	$(Q)$(RUN_TESTS) --timeout $(if $(call PICK,tests/long/server/stock_host_test.py),10800,3600) $(call PICK,$(LONG))
	$(Q)$(if $(ARM64_DRILL),$(MAKE) --no-print-directory ARCH=arm64 B=build/arm64 test-unit T=)
long-programs: deps-build deps-test
	$(Q)dashboard/install
	$(Q)$(MAKE) --no-print-directory -j$(J) INSTALL=1 $(if $(filter-out $(ARM64_DRILL),$(call PICK,$(LONG))),test-images) all $(FAULTS) $(ROUTES) \
	  $(B)/tests/proxy/block/nbd/loan_test $(B)/tests/long/program/arm64_vectors T=
previous-release: all
	$(Q)$(ISOLATE) tests/python -c 'from testkit import older; older.build(older.PREVIOUS_RELEASE)'

## test-release: every long drill and the conformance suites, with a table of the results; resumes (ARGS=--help)
test-release:
	$(Q)tools/test-release $(ARGS)

list-long:
	@echo $(LONG)

## test-unit: as test, only the unit tests (NOT=pattern leaves out; TEST_S=seconds limits each)
test-unit:
	$(Q)$(if $(strip $(call PICK,$(NOT_EMULATED))),echo 'left out under QEMU: $(subst $(B)/tests/,,$(strip $(call PICK,$(NOT_EMULATED))))')
	$(Q)$(MAKE) --no-print-directory -j$(J) $(call GUEST_FOR,$(call PICK,$(TESTS))) programs
	$(Q)$(call RUN_THESE,$(call PICK,$(TESTS) $(PAGES) $(REPLAY)))

test-api: all $(call GUEST_FOR,$(call PICK,$(API))) $(ROUTES) $(FAULTS)
	$(Q)$(call RUN_THESE,$(call PICK,$(API)))

## test-api-san: the API tests that stress the program most, on one built with AddressSanitizer and UndefinedBehaviorSanitizer
API_SAN  = $(foreach t,swift/swift_rest swift/swift_features swift/swift_combined volume/cinder volume/cinder_backup image/glance image/glance_import storage/drives cluster/nodes_tls storage/crash storage/degraded s3/s3_boto s3/s3_config s3/s3_multipart s3/s3_encryption identity/iam identity/sts network/neutron cluster/cluster_form,tests/api/$(t)_test.py)
test-api-san:
	$(Q)$(MAKE) --no-print-directory -j$(J) SAN=address,undefined sanitized
	$(Q)$(RUN_TESTS) --jobs $(TEST_J) --sanitized $(ASAN) $(addprefix san:,$(call PICK,$(API_SAN)))
sanitized: $(B)/ringstack

## test-threads: what the event loops share, under ThreadSanitizer
test-threads:
	$(Q)$(MAKE) --no-print-directory -j$(J) SAN=thread $(B)/san-thread/loops_test
	$(Q)$(RUN_TESTS) $(B)/san-thread/loops_test
$(B)/loops_test: $(B)/obj/tests/base/loops_test.o $(patsubst %.c,$(B)/obj/%.o,$(wildcard base/*.c base/schedule/*.c))
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS) -lcmocka

## test-clients: stock S3, Swift and NBD clients, and a Linux guest, do real work (CLIENTS='aws restic ...' picks)
test-clients: deps-build
	$(Q)tools/install-deps clients guest
	$(Q)$(MAKE) --no-print-directory -j$(J) all build/guest/guest.qcow2
	$(Q)$(ISOLATE) tests/clients/clients_test.py $(CLIENTS)

## test-cluster: ten hosts in network namespaces under load, and all that can happen to them, an upgrade last (T='kill_proxy cut_zone' picks)
test-cluster: deps-build deps-test
	$(Q)$(MAKE) --no-print-directory -j$(J) all $(FAULTS) T=
	$(Q)B=$(B) $(ISOLATE) tests/cluster/cluster_test.py $(or $(T),--all)
	$(Q)$(if $(T),,B=$(B) $(ISOLATE) tests/cluster/upgrade_test.py)

## soak: clients and faults on drawn clusters of three to five machines (MINUTES=60; SEED=... replays; LOAD=light; FROM=commit upgrades first; T='kill slow' picks)
soak: deps-build
	$(Q)tools/install-deps soak
	$(Q)$(MAKE) --no-print-directory -j$(J) all $(FAULTS) T=
	$(Q)B=$(B) $(ISOLATE) tests/soak/soak.py $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SEED),--seed $(SEED)) $(if $(LOAD),--load $(LOAD)) \
	  $(if $(FROM),--from $(FROM)) $(if $(T),--faults $(T)) $(ARGS)

## test-web: the dashboard by real clicks in headless Chromium (WEB_PICTURES=folder for screenshots)
test-web: deps-build
	$(Q)tools/install-deps test web dashboard guest
	$(Q)$(MAKE) --no-print-directory -j$(J) all build/guest/guest.qcow2
	$(Q)dashboard/check
	$(Q)$(ISOLATE) rm -rf build/web-records
	$(Q)$(RUN_TESTS) --jobs 3 $(WEB)

## conformance-swift: the same random requests to a fresh cloud and to OpenStack Swift (ARGS='--requests N --proxies 3')
conformance-swift: deps-build
	$(Q)tools/install-deps swift
	$(Q)$(MAKE) --no-print-directory -j$(J) all
	$(Q)$(ISOLATE) tests/conformance/swift/differential.py $(ARGS)

## conformance-s3: ceph/s3-tests against a fresh cloud (S3TESTS=checkout, BOTO_PATH=newer client, PYTEST='...')
conformance-s3: deps-build
	$(Q)test -n "$(S3TESTS)" || { echo "conformance-s3: name a checkout of ceph/s3-tests with S3TESTS=" >&2; exit 2; }
	$(Q)tools/install-deps conformance
	$(Q)$(MAKE) --no-print-directory -j$(J) all
	$(Q)$(ISOLATE) tests/conformance/s3/run $(S3TESTS) $(if $(BOTO_PATH),--boto $(BOTO_PATH)) -- $(PYTEST)

## conformance-nfs: pynfs's NFS 4.1 tests against a share and a plain Ganesha (PYNFS=checkout, T='flags or codes')
conformance-nfs: deps-build
	$(Q)test -n "$(PYNFS)" || { echo "conformance-nfs: name a checkout of pynfs with PYNFS=" >&2; exit 2; }
	$(Q)tools/install-deps conformance
	$(Q)$(MAKE) --no-print-directory -j$(J) all
	$(Q)$(ISOLATE) tests/conformance/nfs/run $(PYNFS) $(T)

## conformance-tempest: OpenStack's test suite against a fresh cloud (T='^tempest.api.network' picks, else its smoke tests; GUEST=folder of guest.qcow2; HOSTS=2: servers can move)
conformance-tempest: deps-build
	$(Q)tools/install-deps tempest
	$(Q)$(MAKE) --no-print-directory -j$(J) all T=
	$(Q)$(ISOLATE) tests/conformance/tempest/run $(if $(GUEST),--guest $(GUEST)) $(if $(HOSTS),--hosts $(HOSTS)) $(ARGS) -- $(T)

## image: a Debian 12 cloud image, build/guest/debian.qcow2, made from Debian's packages
image: build/guest/debian.qcow2
build/guest/debian.qcow2: tests/guest/build-debian
	$(Q)tools/install-deps guest
	$(Q)mkdir -p $(@D) && $(SUDO) tests/guest/build-debian $@

build/guest/installed.raw: tests/guest/build-installed
	$(Q)mkdir -p $(@D) && $(SUDO) tests/guest/build-installed $@

test-images: image build/guest/guest.qcow2
build/guest/guest.qcow2: tests/guest/build-guest $(wildcard tests/guest/files/*)
	$(Q)tools/install-deps guest
	$(Q)mkdir -p $(@D) && $(SUDO) tests/guest/build-guest --both $(@D)

## stock-hosts: disks of ordinary Debian servers and the packages for them, in build/stock (STOCK=bookworm or trixie picks)
stock-hosts: $(foreach codename,$(or $(STOCK),bookworm trixie),build/stock/$(codename)/built)
build/stock/%/built: bin/ringstack tests/guest/build-package tests/guest/build-server $(wildcard tools/deb/*)
	$(Q)mkdir -p $(@D) && $(SUDO) env J=$(J) tests/guest/build-package $* $(@D)
	$(Q)[ $* != bookworm ] || $(SUDO) env J=$(J) tests/guest/build-package $* $(@D) 8b7ba77e
	$(Q)$(SUDO) tests/guest/build-server $* $(@D) $(@D)/ringstack.deb && touch $@

programs: $(call PICK,$(TESTS) $(REPLAY)) $(FAULTS) $(ROUTES)

deps-build:
	$(Q)tools/install-deps build run
deps-test:
	$(Q)tools/install-deps test guest dashboard

## sim: explore N seeds of every scenario (N=1000), or replay one (SEED=..., T=scenario)
sim: all
	$(Q)bin/ringstack sim $(if $(SEED),--seed $(SEED),--count $(N)) $(if $(T),--scenario $(T))

## sim-mutants: the simulator must find each deliberately broken variant
sim-mutants:
	$(Q)$(MAKE) --no-print-directory -j$(J) $(B)/mutants/ringstack
	$(Q)tests/tools/sim/mutants $(B)/mutants/ringstack

## backup-mutants: the model test of backups and replication, and that of a bucket's promises, must find each deliberately broken variant
backup-mutants:
	$(Q)$(MAKE) --no-print-directory -j$(J) $(B)/mutants/ringstack $(FAULTS)
	$(Q)RINGSTACK=$(CURDIR)/$(B)/mutants/ringstack tools/isolate tests/api/s3/promises_model_test.py --mutants
	$(Q)RINGSTACK=$(CURDIR)/$(B)/mutants/ringstack tools/isolate tests/long/backup/backup_model_test.py --mutants

## model: check the row protocol's Promela models with SPIN
model:
	$(Q)tools/install-deps model
	$(Q)tests/model/batch.sh tests/model/configs

## fuzz: run the libFuzzer target F for SECS seconds (F=ring_file SECS=600); 'make fuzzers' builds all
fuzz: fuzzers
	$(Q)for f in $(foreach c,$(FUZZ_C),$(if $(findstring $(F),$(c)),$(FUZZER_B)/$(notdir $(c:.c=)))); do \
	  n=$$(basename $$f _fuzz); mkdir -p $(B)/corpus/$$n tests/fuzz/corpus/$$n; echo "fuzz $$n"; \
	  $$f -max_total_time=$(or $(SECS),60) -timeout=10 -rss_limit_mb=2048 -print_final_stats=1 $(B)/corpus/$$n tests/fuzz/corpus/$$n || exit 1; done
fuzzers:
	$(Q)tools/install-deps fuzz
	$(Q)$(MAKE) --no-print-directory -j$(J) B=$(FUZZER_B) CC=clang SANFLAGS='-fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all' FUZZING=1 $(FUZZ_C:tests/%.c=$(FUZZER_B)/tests/%)
	$(Q)for f in $(FUZZ_C:tests/%.c=tests/%); do ln -sf "$$(pwd)/$(FUZZER_B)/$$f" $(FUZZER_B)/$$(basename $$f); done

## deb: a Debian package in build/deb, for the machines of a cluster (installs nothing; ARCH=arm64 cross-builds into build/arm64/deb)
deb: all
	$(Q)$(if $(CROSS),$(MAKE) --no-print-directory ARCH=$(NATIVE) B=build all && rm -f $(B)/deb/ringstack_*.deb)
	$(Q)tools/deb/build $(B)/deb $(if $(CROSS),$(B)/ringstack)

## container: build the image "ringstack" with buildah (BASE=IMAGE names a Debian 12 or 13 to build on; ARCH=arm64 cross-builds "ringstack:arm64")
ifneq ($(CROSS),)
# The package takes the place of the Containerfile's first stage, whose compiler would run under emulation.
container: deb
	$(Q)rm -rf $(B)/stage && mkdir -p $(B)/stage/src/build && cp -r $(B)/deb $(B)/stage/src/build
	$(Q)buildah build --platform linux/arm64 --build-context build=$(B)/stage $(if $(BASE),--build-arg BASE=$(BASE)) -t ringstack:arm64 .
else
container:
	$(Q)buildah build --layers $(if $(BASE),--build-arg BASE=$(BASE)) --build-arg COMMIT=$(COMMIT) -t ringstack .
endif

## bench: measure and rewrite the tables of docs/performance.md and the README's chart; fail if slower than the previous release (ARGS='s3 volume' runs others; see tools/bench)
bench:
	$(Q)tools/install-deps build run test bench
	$(Q)$(MAKE) --no-print-directory -j$(J) all
	$(Q)tools/bench $(ARGS)

## lint: folder order and house rules (tools/tidy), linters (tools/lint), the dashboard's types and format, clang's warnings
lint: lint-quick
	$(Q)$(MAKE) --no-print-directory lint-slow
lint-quick:
	$(Q)tools/install-deps build lint dashboard
	$(Q)tools/tidy
	$(Q)tests/tools/lint_test.py
	$(Q)dashboard/check
lint-slow:
	$(Q)tools/lint
	$(Q)$(MAKE) --no-print-directory B=$(B)/clang CC=clang OPT=-O0 DEBUG= WERROR=1 -j$(J) lint-compile
lint-compile: $(LIB) $(CMD_C:%.c=$(B)/obj/%.o)
	$(Q)tools/layers.py $(B)
print-cflags: $(GEN_H)
	@echo -std=gnu17 $(CPPFLAGS_ALL)

## fmt: clang-format and prettier on the files that tools/lint checks
fmt:
	$(Q)tools/lint --format
	$(Q)dashboard/format

## check: what every commit passes
check: lint test

clean:
	$(Q)rm -rf build bin

help:
	@grep -h '^## ' Makefile | sed 's/^## //'

# For editors. A folder's time changes when a file is added to it.
EVERY_C  = $(ROOM_C) $(CMD_C) $(TESTS_C) $(FUZZ_C) $(wildcard tests/lib/*.c)
COMPILE_COMMAND = {"directory": "$(CURDIR)", "file": "$(1)", "command": "$(CC) $(subst ",\",$(CPPFLAGS_ALL) $(CFLAGS)) -c $(1)"}
$(B)/compile_commands.json: Makefile $(sort $(dir $(EVERY_C)))
	$(shell mkdir -p $(@D))
	$(file >$@,[$(call COMPILE_COMMAND,$(firstword $(EVERY_C))))
	$(foreach c,$(wordlist 2,$(words $(EVERY_C)),$(EVERY_C)),$(file >>$@,$(comma)$(call COMPILE_COMMAND,$(c))))
	$(file >>$@,])

bin/ringstack: $(B)/ringstack
	$(Q)mkdir -p bin && cp $< $@.new && mv $@.new $@

$(B)/ringstack: $(CMD_O) $(LIB)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $(CMD_O) $(LIB) $(LDLIBS)

# Only files that know of mutants are compiled again. They come before the library, so the linker has no need of its sound ones.
MUTANT_C := $(shell grep -l '/mutant\.h"' $(ROOM_C) $(CMD_C))
$(B)/mutants/ringstack: $(MUTANT_C:%.c=$(B)/obj/mutants/%.o) $(filter-out $(MUTANT_C:%.c=$(B)/obj/%.o),$(CMD_O)) $(LIB)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(LDLIBS)

$(B)/obj/mutants/%.o: %.c | $(GEN_H)
	$(Q)mkdir -p $(@D) && $(CCACHE) $(CC) $(CPPFLAGS_ALL) -DRINGSTACK_MUTANTS $(CFLAGS) -MMD -MP -c -o $@ $<

# The dashboard is built once, whatever the C is built for. Without npm there is an empty one, and the program says so; that is tried
# again as soon as there is npm. With INSTALL=1 npm is installed first. The same goes for the manual and MkDocs.
# make discards the output of a shell that ends with 127, as `command -v` can, hence the `true`.
PAGES_LACK = $(shell grep -qs 'count = 0' $(PAGES_C) && command -v npm; \
    grep -qs '"/manual/index.html"' $(PAGES_C) || { [ -n '$(INSTALL)' ] && echo install; command -v npm >/dev/null && command -v mkdocs; }; true)
$(PAGES_C): $(REFERENCE) $(shell find dashboard docs -path dashboard/node_modules -prune -o -type f -print) $(if $(PAGES_LACK),again)
	$(Q)INSTALL=$(INSTALL) dashboard/build $@
again:

# The manual is in the program and shows the program's --help. So a program without pages prints that text first, and only on this machine's
# architecture. All kinds of build share the result, which therefore depends on the sources and not on one kind's objects.
# The headers of cmd/settings.c hold the keys' defaults and ranges. LeakSanitizer fails where ptrace is forbidden, as in some containers.
$(REFERENCE): $(CMD_C) $(wildcard cmd/*.h cmd/*/*.h) base/cli.c base/cli.h base/version.h tools/manual tools/commands.py \
              $(shell sed -n 's/^.include "\(.*\)"/\1/p' cmd/settings.c) \
              docs/reference/commands.md docs/reference/configuration.md docs/reference/metrics.md | $(if $(CROSS),,$(NO_PAGES_O) $(LIB))
ifneq ($(CROSS),)
	$(Q)$(MAKE) --no-print-directory ARCH=$(NATIVE) B=build SAN= $@
else
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $(B)/ringstack-no-pages $(NO_PAGES_O) $(LIB) $(LDLIBS)
	$(Q)ASAN_OPTIONS=detect_leaks=0 tools/manual $(B)/ringstack-no-pages pages $(@D) && rm $(B)/ringstack-no-pages
endif

$(LIB): $(LIB_O)
	$(Q)rm -f $@ && $(CROSS)ar rcs $@ $(LIB_O)
	$(Q)twice=$$($(CROSS)nm -g --defined-only $@ 2>/dev/null | awk 'NF == 3 && $$2 ~ /[TDBR]/ { print $$3 }' | sort | uniq -d); \
	if [ -n "$$twice" ]; then echo "$@: two functions or variables of one name:" $$twice >&2; rm -f $@; exit 1; fi   # A linker would take either.

$(B)/gen/%.pb-c.c $(B)/gen/%.pb-c.h: %.proto
	$(Q)mkdir -p $(B)/gen && protoc-c --c_out=$(B)/gen $<

$(B)/obj/gen/%.o: $(B)/gen/%.c
	$(Q)mkdir -p $(@D) && $(CCACHE) $(CC) $(CPPFLAGS_ALL) $(CFLAGS) -w -MMD -MP -c -o $@ $<

# Rewritten only when the commit is another one.
$(B)/gen/commit: again
	$(Q)mkdir -p $(@D); commit=$(COMMIT); [ -e $@ ] && [ "$$(cat $@)" = "$$commit" ] || echo "$$commit" >$@
$(B)/obj/cluster/release.o: $(B)/gen/commit
$(B)/obj/cluster/release.o: private CPPFLAGS_ALL += -DRINGSTACK_COMMIT="\"$$(cat $(B)/gen/commit)\""

$(B)/obj/llhttp/%.o: $(LLHTTP)/%.c
	$(Q)mkdir -p $(@D) && $(CCACHE) $(CC) $(CPPFLAGS_ALL) $(CFLAGS) -w -c -o $@ $<

$(B)/obj/%.o: %.c | $(GEN_H)
	$(Q)mkdir -p $(@D) && $(CCACHE) $(CC) $(CPPFLAGS_ALL) $(CFLAGS) -MMD -MP -c -o $@ $<

# A fuzz target is linked with libFuzzer when FUZZING is set, else with a main() that replays files.
$(B)/tests/fuzz/%: $(B)/obj/tests/fuzz/%.o $(B)/obj/tests/lib/replay_main.o $(LIB)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS) $(LDFLAGS) $(TEST_LD) $(if $(FUZZING),-fsanitize=fuzzer) -o $@ $< $(if $(FUZZING),,$(B)/obj/tests/lib/replay_main.o) $(LIB) $(LDLIBS)

$(TESTLIB): $(TESTLIB_O)
	$(Q)rm -f $@ && $(CROSS)ar rcs $@ $(TESTLIB_O)

# Doubles of what the rest needs for real are only in the tests that name them.
$(B)/tests/compute/server/life_test $(B)/tests/compute/server/life_kill_test $(B)/tests/compute/server/dead_host_test $(B)/tests/compute/server/drain_test $(B)/tests/compute/server/fence_test $(B)/tests/compat/host_lease_test: $(B)/obj/tests/lib/fake_host.o $(B)/obj/tests/lib/fake_world.o
$(B)/tests/compute/server/dead_host_test $(B)/tests/compute/server/drain_test $(B)/tests/compute/server/fence_test: $(B)/obj/tests/lib/fake_cluster.o
$(B)/tests/compute/server/dead_host_test $(B)/tests/compute/server/drain_test: $(B)/obj/tests/lib/fake_servers.o
$(B)/tests/compute/server/pci_test: $(foreach f,host world cluster servers,$(B)/obj/tests/lib/fake_$(f).o)
$(B)/tests/compute/server/pci_test: TEST_LD += -Wl,--wrap=ioctl
$(B)/tests/compute/server/hypervisor/destroy_test: TEST_LD += -Wl,--wrap=virt_call,--wrap=virt_last_error
$(B)/tests/compute/server/hypervisor/unknown_state_test: TEST_LD += -Wl,--wrap=virt_call,--wrap=virt_last_error,--wrap=link_open,--wrap=link_release,--wrap=link_listen,--wrap=supervision_note_call
$(B)/tests/proxy/s3/lifecycle_work_test: TEST_LD += -Wl,--wrap=object_move
$(B)/tests/compute/server/hypervisor/watch_test: TEST_LD += -Wl,--wrap=guest_call,--wrap=guest_list,--wrap=virt_call,--wrap=virt_take_news,--wrap=virt_runs
$(B)/tests/compute/server/hypervisor/detach_test: TEST_LD += -Wl,--wrap=guest_call,--wrap=virt_call,--wrap=guest_look,--wrap=link_wait
$(B)/tests/admin/backup/protect/series_edit_test: TEST_LD += -Wl,--wrap=txn_commit,--wrap=series_job_fence,--wrap=job_lock_held_until
$(B)/tests/admin/health/control_probe_test: TEST_LD += -Wl,--wrap=event_queues_report,--wrap=event_queues_report_replication
$(B)/tests/compat/alert_records_test: TEST_LD += -Wl,--wrap=health_report,--wrap=mail_send,--wrap=webhook_send
$(B)/tests/proxy/block/disk/map_class_test: TEST_LD += -Wl,--wrap=segment_store_chunks,--wrap=bundles_rewrite
$(B)/tests/proxy/object/move_retry_test: TEST_LD += -Wl,--wrap=version_edit,--wrap=body_open_stored,--wrap=resume_await_retry
$(B)/tests/compute/image/interruption_test: TEST_LD += -Wl,--wrap=disk_read,--wrap=disk_info,--wrap=resume_await_retry
$(B)/tests/%: $(B)/obj/tests/%.o $(TESTLIB) $(LIB)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS) $(LDFLAGS) $(TEST_LD) -o $@ $(filter %.o,$^) $(TESTLIB) $(LIB) $(LDLIBS) -lcmocka

# For tests/bench/barrier_bench.py: object requests take no lease.
$(B)/tests/bench/ringstack-ungated: $(CMD_O) $(B)/obj/tests/lib/fake_lease.o $(LIB)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS) $(LDFLAGS) -Wl,--wrap=credential_lease_take -o $@ $^ $(LDLIBS)

$(B)/tests/bench/platter: tests/bench/platter.c
	$(Q)mkdir -p $(@D) && $(CC) -std=gnu17 -O2 $(WARN) -D_GNU_SOURCE -o $@ $< -lfuse3

$(B)/tests/bench/radio: tests/bench/radio.c
	$(Q)mkdir -p $(@D) && $(CC) -std=gnu17 -O2 $(WARN) -D_GNU_SOURCE -o $@ $< -lm

$(FAULTS): tests/cluster/faults.c
	$(Q)mkdir -p $(@D) && $(CC) -std=gnu17 -O2 $(WARN) -D_GNU_SOURCE -shared -fPIC -o $@ $< -ldl

-include $(shell find $(B)/obj -name '*.d' 2>/dev/null)
