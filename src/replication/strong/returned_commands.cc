#include "replication/strong/returned_commands.h"

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "mvcc/bundle.h"
#include "mvcc/cost_limit.h"
#include "mvcc/outcome_codec.h"
#include "replication/entry_payload.h"
#include "replication/replica/expiry_times.h"
#include "replication/strong/open_bundle.h"

namespace kvstore::replication {
namespace {

// Gives each command of a run (Group::propose_run()) its own proposal, and passes their outcomes on
// in the run's order. Owns itself until the last is passed on.
class SplitRun {
public:
    explicit SplitRun(Proposal& run) : run_(run) {}

    Proposal* add_command() { return &commands_.emplace_back(*this); }

private:
    class Command final : public Proposal {
    public:
        explicit Command(SplitRun& owner) : owner_(owner) {
            lane = owner.run_.lane;
            trace = owner.run_.trace;
            is_routed = true;
        }
        virtual ~Command() = default;

        void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
            outcome.on_operation(at, result);
        }
        void on_command(const mvcc::CommandResult& result) override {
            outcome.on_command(result);
            end = Status();
            owner_.pass_on();
        }
        // To a run, kNotFound says that all its later commands have failed too.
        void on_failed(const Status& why) override {
            end = why.code() == Code::kNotFound
                      ? Status(Code::kUnavailable, why.effect(), std::string(why.message()))
                      : why;
            owner_.pass_on();
        }

        mvcc::OutcomeWriter outcome;
        std::optional<Status> end;

    private:
        SplitRun& owner_;
    };

    void pass_on() {
        while (!commands_.empty() && commands_.front().end) {
            const Command& first = commands_.front();
            if (!first.end->ok()) {
                run_.on_failed(*first.end);
            } else if (!first.outcome.is_whole() ||
                       !mvcc::replay_outcome(first.outcome.bytes(), &run_).ok()) {
                run_.on_failed(
                    {Code::kTooLarge, Effect::kUnknown, "the outcome is too large to be sent"});
            }
            commands_.pop_front();
        }
        if (commands_.empty()) {
            delete this;
        }
    }

    Proposal& run_;
    std::deque<Command> commands_;
};

// A settled end is the same span from the command's stamp, or the same date, as a packed one.
Bytes as_forwarded(ByteView logged) {
    return Bytes(mvcc::without_cost_limit(logged));
}

Bytes as_forwarded(const mvcc::BundledCommand& logged) {
    Bytes encoded = as_forwarded(logged.encoded);
    if (encoded.empty()) {
        mvcc::encode_command(logged.stamp, logged.operation, encoded);
    }
    return encoded;
}

}  // namespace

ReturnedCommands::~ReturnedCommands() {
    KVSTORE_ASSERT(routed_.empty() && failed_.empty());
}

void ReturnedCommands::add_entry(ByteView payload, Proposal* proposal) {
    // The entry has not left this node's memory, so a wrong checksum means that memory is damaged.
    const std::optional<ByteView> command = open_command(payload);
    KVSTORE_ASSERT(command.has_value());
    if (mvcc::is_bundle(*command)) {
        add_bundle(*command, proposal);
    } else if (goes_back(proposal)) {
        routed_.push_back({.encoded = as_forwarded(*command), .proposal = proposal});
    } else {
        failed_.push_back(proposal);
    }
}

void ReturnedCommands::add_bundle(ByteView bundle, Proposal* proposal) {
    mvcc::BundleReader reader(bundle);
    for (const OpenBundle::Member& member : OpenBundle::take_members(proposal)) {
        const bool is_routed = goes_back(member.proposal);
        SplitRun* const run = is_routed && member.count > 1
                                  ? std::make_unique<SplitRun>(*member.proposal).release()
                                  : nullptr;
        for (std::size_t i = 0; i < member.count; ++i) {
            mvcc::BundledCommand command;
            const bool is_read = reader.read({&command, 1});
            KVSTORE_ASSERT(is_read);
            if (is_routed) {
                routed_.push_back(
                    {.encoded = as_forwarded(command),
                     .proposal = run != nullptr ? run->add_command() : member.proposal});
            } else {
                failed_.push_back(member.proposal);
            }
        }
    }
}

void ReturnedCommands::add_waiting(const mvcc::Command& command,
                                   Proposal* proposal,
                                   std::uint64_t now_ms) {
    if (goes_back(proposal)) {
        routed_.push_back({.encoded = encode_for_leader(command, now_ms), .proposal = proposal});
    } else {
        failed_.push_back(proposal);
    }
}

void ReturnedCommands::hand_back(const Status& why) {
    if (has_routed()) {
        route_->take_back(std::exchange(routed_, {}));
    }
    for (Proposal* const proposal : std::exchange(failed_, {})) {
        if (proposal != nullptr) {
            proposal->on_failed(why);
        }
    }
}

}  // namespace kvstore::replication
