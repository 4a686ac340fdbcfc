#include "replication/strong/open_bundle.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace kvstore::replication {

// The proposal of a whole bundle. on_failed() concerns all its remaining commands.
class OpenBundle::Outcomes final : public Proposal {
public:
    explicit Outcomes(std::vector<Member> members)
        : members_(std::move(members)), next_(members_.begin()) {}
    virtual ~Outcomes() = default;

    std::vector<Member> take_members() {
        KVSTORE_ASSERT(next_ == members_.begin());
        return std::move(members_);
    }

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
        if (next_->proposal != nullptr) {
            next_->proposal->on_operation(at, result);
        }
    }
    void on_command(const mvcc::CommandResult& result) override {
        if (Proposal* const proposal = take_next()) {
            proposal->on_command(result);
        }
    }
    void on_put(const mvcc::CommandResult& result, bool had_previous) override {
        // Within a run, this function needs no stack frame.
        if (next_->count > 1 && next_->proposal != nullptr) {
            --next_->count;
            next_->proposal->on_put(result, had_previous);
        } else {
            put_last_of_member(result, had_previous);
        }
    }
    void on_refused(const Status& why) override {
        if (Proposal* const proposal = take_next()) {
            proposal->on_refused(why);
        }
    }
    void on_failed(const Status& why) override {
        const std::unique_ptr<Outcomes> self(this);
        for (; next_ != members_.end(); ++next_) {
            for (; next_->count > 0 && next_->proposal != nullptr; --next_->count) {
                next_->proposal->on_failed(why);
            }
        }
    }

private:
    [[gnu::noinline]] void put_last_of_member(const mvcc::CommandResult& result,
                                              bool had_previous) {
        if (Proposal* const proposal = take_next()) {
            proposal->on_put(result, had_previous);
        }
    }

    // Deletes this object if the command is the last.
    Proposal* take_next() {
        Proposal* const proposal = next_->proposal;
        --next_->count;
        next_ += next_->count == 0 ? 1 : 0;
        if (next_ == members_.end()) {
            delete this;
        }
        return proposal;
    }

    std::vector<Member> members_;
    std::vector<Member>::iterator next_;
};

void OpenBundle::open(std::size_t bytes) {
    KVSTORE_ASSERT(!is_open() && bytes <= kAddedBytesMax);
    const std::span<char> room = arena_.reserve(mvcc::kBundleHeadBytes + bytes);
    writer_.emplace(room.data());
    capacity_ = std::min(room.size(), kBytesMax);
}

std::size_t OpenBundle::assign(Proposal* proposal) {
    const mvcc::BundleWriter& written = writer();
    KVSTORE_ASSERT(written.count() > assigned_count_ && written.size() <= capacity_);
    const std::size_t count = written.count() - std::exchange(assigned_count_, written.count());
    members_.push_back({.proposal = proposal, .count = count});
    if (proposal != nullptr && proposal->origin != nullptr) [[unlikely]] {
        KVSTORE_ASSERT(count == 1);
        origins_.add(assigned_count_ - 1, *proposal->origin);
    }
    return written.size() - std::exchange(assigned_bytes_, written.size());
}

OpenBundle::Closed OpenBundle::close() {
    KVSTORE_ASSERT(writer().count() == assigned_count_);
    const ByteView bundle = writer().finish();
    Closed closed{.payload = origins_.empty() ? arena_.seal_reserved(bundle)
                                              : origins_.seal(arena_, Bytes(bundle)),
                  .proposal = std::make_unique<Outcomes>(members_).release(),
                  .bytes = std::exchange(assigned_bytes_, 0)};
    writer_.reset();
    members_.clear();
    assigned_count_ = 0;
    return closed;
}

std::vector<OpenBundle::Member> OpenBundle::take_members(Proposal* closed) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): close() has made it
    return std::unique_ptr<Outcomes>(static_cast<Outcomes*>(closed))->take_members();
}

}  // namespace kvstore::replication
