#include "security/audit_log.h"

#include <chrono>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "sim/morgue.h"
#include "sim/world.h"

namespace kvstore::security {
namespace {

async::Task<void> write_for_ever(AuditLog* log, AuditAnchor* anchor) {
    for (;;) {
        for (int i = 0; i < 30; ++i) {
            log->add({.event = "write", .user = "ada\"\n", .action = std::string(200, 'x')});
        }
        const Status flushed = co_await log->flush();
        if (flushed.ok()) {
            *anchor = {.first = log->first(), .end = log->end()};
        }
    }
}

TEST(AuditLogs, LoseNoDurableLineToPowerLossesAndFailingWritesAndStayWithinTheirSpace) {
    constexpr std::uint64_t kBytesMax = 400'000;
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        sim::World world(seed);
        sim::Host& host = world.add_host("n1");
        AuditAnchor anchor;
        for (int life = 0; life < 8; ++life) {
            auto log = std::make_unique<AuditLog>(host.env(), kBytesMax);
            log->add({.event = "start"});
            ASSERT_TRUE(world.block_on(host, log->flush()).ok());
            const Status verified = world.block_on(host, log->verify(anchor));
            ASSERT_TRUE(verified.ok()) << "seed " << seed << ": " << verified.to_string();
            ASSERT_LT(log->end().count - log->first(), kBytesMax / 200);
            host.disk_faults().on(sim::DiskCall::kWrite).chance = life % 2 == 0 ? 200'000 : 0;
            const auto write = [](AuditLog* to, AuditAnchor* told) -> async::Task<bool> {
                async::spawn(write_for_ever(to, told));
                co_return true;
            };
            world.block_on(host, write(log.get(), &anchor));
            world.run_for(std::chrono::microseconds(20'000 + (seed * 731)));
            world.crash(host);
            sim::bury(std::move(log));
            host.disk_faults() = {};
            world.restart(host);
        }
        EXPECT_GT(anchor.end.count, 100U);
    }
}

TEST(AuditLogs, DropNoChangeOfTheRulesWhenTooManyLinesWait) {
    sim::World world(1);
    sim::Host& host = world.add_host("n1");
    AuditLog log(host.env(), 1U << 20U);
    log.add({.event = "write", .key = std::string(AuditLog::kWaitingBytesMax, 'x')});

    log.add({.event = "write", .user = "ada"});
    log.add({.event = "secure", .user = "ada"});

    ASSERT_TRUE(world.block_on(host, log.flush()).ok());
    const auto page = world.block_on(host, log.read({.user = "ada"}));
    ASSERT_EQ(page->lines.size(), 1U);
    EXPECT_NE(page->lines[0].find("secure"), std::string::npos);
}

}  // namespace
}  // namespace kvstore::security
