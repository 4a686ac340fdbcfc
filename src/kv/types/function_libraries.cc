#include "kv/types/function_libraries.h"

#include "base/clean_text.h"
#include "base/fields.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"

namespace kvstore::kv {

Result<FunctionLibraries> FunctionLibraries::of_rows(
    std::span<const std::pair<Bytes, Bytes>> rows) {
    FunctionLibraries libraries;
    for (const auto& [key, value] : rows) {
        if (!key.starts_with(kFunctionVersionKey) || key == kFunctionVersionKey) {
            continue;
        }
        Result<FunctionLibrary> library = decode_fields<FunctionLibrary>(value, key);
        if (!library.ok() || key.substr(kFunctionVersionKey.size()) != library->name ||
            !libraries.add(*std::move(library)).ok()) {
            return Status(Code::kCorruption, "the row '" + clean_text(key) + "' cannot be read");
        }
    }
    return libraries;
}

FunctionLibraries::Rows FunctionLibraries::rows() const {
    Rows rows{{Bytes(kFunctionVersionKey), version()}};
    for (const auto& [name, library] : libraries_) {
        rows.emplace_back(Bytes(kFunctionVersionKey) + name, encode_fields(library));
    }
    return rows;
}

// The code determines the rest of a library.
Bytes FunctionLibraries::version() const {
    Bytes digests;
    for (const auto& [name, library] : libraries_) {
        digests += library.digest;
    }
    return digests.empty() ? digests : crypto::sha256(digests);
}

std::pair<const FunctionLibrary*, const StoredFunction*> FunctionLibraries::find_function(
    std::string_view name) const {
    const auto found = functions_.find(lower_case(name));
    if (found == functions_.end()) {
        return {};
    }
    const FunctionLibrary& library = libraries_.at(found->second.first);
    return {&library, &library.functions[found->second.second]};
}

Status FunctionLibraries::add(FunctionLibrary library) {
    if (libraries_.contains(library.name)) {
        return {Code::kAlreadyExists, "Library '" + library.name + "' already exists"};
    }
    decltype(functions_) added;
    for (const StoredFunction& function : library.functions) {
        std::string folded = lower_case(function.name);
        if (functions_.contains(folded) ||
            !added.emplace(std::move(folded), std::pair(library.name, added.size())).second) {
            return {Code::kAlreadyExists, "Function " + function.name + " already exists"};
        }
    }
    library.row_bytes = encode_fields(library).size();
    if (libraries_.size() >= kCountMax || library.row_bytes > kBytesMax - bytes_) {
        return {Code::kTooLarge,
                "a cluster holds at most " + std::to_string(kCountMax) + " libraries with " +
                    std::to_string(kBytesMax) + " bytes in all; remove some with FUNCTION DELETE"};
    }
    library.digest = crypto::sha256(library.code);
    bytes_ += library.row_bytes;
    functions_.merge(added);
    std::string name = library.name;
    libraries_.emplace(std::move(name), std::move(library));
    return {};
}

bool FunctionLibraries::erase(std::string_view name) {
    const auto found = libraries_.find(name);
    if (found == libraries_.end()) {
        return false;
    }
    for (const StoredFunction& function : found->second.functions) {
        functions_.erase(lower_case(function.name));
    }
    bytes_ -= found->second.row_bytes;
    libraries_.erase(found);
    return true;
}

}  // namespace kvstore::kv
