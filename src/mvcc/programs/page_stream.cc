#include "mvcc/programs/page_stream.h"

#include <algorithm>
#include <cstdint>

#include "mvcc/edit.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {
namespace {

Operation put_page(ByteView key, ByteView node) {
    return {.kind = OperationKind::kEdit,
            .key = key,
            .argument = node,
            .delta = Edit{.kind = ValueKind::kPage}.pack()};
}

KeyCondition has_marker(ByteView marker) {
    return {.key = marker, .condition = {.kind = ConditionKind::kPresent}};
}

}  // namespace

Operation renew_marker(ByteView marker, std::uint64_t timeout_ms) {
    Operation renewal = put_page(marker, {});
    renewal.expiry_mode = ExpiryMode::kAfter;
    renewal.expires_at_ms = timeout_ms;
    return renewal;
}

bool PageStream::add(ByteView page_key, ByteView node) {
    pages_.emplace_back(page_key, node);
    bytes_ += page_key.size() + node.size();
    return bytes_ < kStageBytesMax || flush();
}

bool PageStream::flush() {
    if (pages_.empty()) {
        return true;
    }
    const std::vector<std::pair<Bytes, Bytes>> pages = std::exchange(pages_, {});
    bytes_ = 0;
    const ByteView first = pages.front().first;
    Bytes marker;
    make_page_key(owner_of(first), {.id = address_of(first).id, .number = 0}, marker);
    Command stage;
    if (!markers_.empty() && markers_.back() == marker) {
        stage.conditions.push_back(has_marker(marker));
    } else {
        markers_.push_back(marker);
    }
    stage.operations.reserve(pages.size() + 1);
    stage.operations.push_back(renew_marker(marker, timeout_ms_));
    for (const auto& [key, node] : pages) {
        stage.operations.push_back(put_page(key, node));
    }
    return log_(stage);
}

void PageStream::complete(CommitPlan& plan) const {
    for (const Bytes& marker : markers_) {
        const auto first = std::ranges::find_if(plan.stages, [&marker](const Command& stage) {
            return stage.operations.front().key == marker;
        });
        // The plan ends that marker itself, but must not create it again after it has expired.
        if (first != plan.stages.end()) {
            first->conditions.push_back(has_marker(marker));
            continue;
        }
        plan.command.conditions.push_back(has_marker(marker));
        // It goes first: an edit may delete the copy, and so write its marker again.
        plan.command.operations.insert(
            plan.command.operations.begin(),
            {.kind = OperationKind::kEdit, .key = marker, .delta = Edit{.is_erase = true}.pack()});
    }
}

Command PageStream::abandon(ByteView marker) {
    return {.conditions = {has_marker(marker)}, .operations = {renew_marker(marker, 1)}};
}

}  // namespace kvstore::mvcc
